/* SPDX-License-Identifier: Apache-2.0 */
/* How long the image of a message may be. The log keeps an image in one record, which has a little less than 1 MiB. */
#ifndef TOKKI_CORE_IMAGE_LIMITS_H
#define TOKKI_CORE_IMAGE_LIMITS_H

/* An image has the names, the properties, and a body of up to 256 KiB; a longer body lies beside it. */
#define IMAGE_PUBLISHED_MAX (896U * 1024U)
/* A dead letter keeps the annotations of AMQP 1.0 consumers only while they leave it below this size. */
#define IMAGE_ANNOTATED_MAX (960U * 1024U)
/* Each death makes an image longer, until x-death loses its oldest entries at this size. The rest of the record is for the
 * list of a long body's chunks, and for the few bytes that queues, interceptors and traces add. */
#define IMAGE_DEAD_LETTER_MAX (976U * 1024U)

#endif
