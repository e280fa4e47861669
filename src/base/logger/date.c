/* SPDX-License-Identifier: Apache-2.0 */
/* Days are tried one after the other: mktime knows how long months are and when clocks change. */
#include "base/logger/date.h"

#include <stdlib.h>
#include <string.h>

#define LAST_DAY 31

struct rule {
    bool is_hourly;
    int minute;
    int hour;
    int week_day;  /* -1: any */
    int month_day; /* 0: any */
};

/* Up to two digits; false: there are none, or it is above `most`. */
static bool take_number(const char **at, int most, int *value)
{
    char *end;

    if (**at < '0' || **at > '9')
        return false;
    *value = (int)strtol(*at, &end, 10);
    if (end - *at > 2 || *value > most)
        return false;
    *at = end;
    return true;
}

static bool parse(const char *at, struct rule *rule)
{
    bool is_good = false;

    *rule = (struct rule){.week_day = -1};
    at += *at == '$';
    if (*at == 'H') {
        at++;
        rule->is_hourly = true;
        return take_number(&at, 59, &rule->minute) && *at == '\0';
    }
    if (*at == 'W') {
        at++;
        is_good = take_number(&at, 6, &rule->week_day);
    } else if (*at == 'M' && (at[1] == 'L' || at[1] == 'l')) {
        at += 2;
        rule->month_day = LAST_DAY;
        is_good = true;
    } else if (*at == 'M') {
        at++;
        is_good = take_number(&at, LAST_DAY, &rule->month_day) && rule->month_day > 0;
    }
    if (*at != 'D')
        return is_good && *at == '\0';
    at++;
    return take_number(&at, 23, &rule->hour) && *at == '\0';
}

static bool is_last_day(struct tm day)
{
    day.tm_mday++;
    day.tm_isdst = -1;
    return mktime(&day) != -1 && day.tm_mday == 1;
}

static bool is_on(const struct rule *rule, const struct tm *day)
{
    if (rule->week_day >= 0)
        return day->tm_wday == rule->week_day;
    if (rule->month_day > 0)
        return day->tm_mday == rule->month_day ||
               (day->tm_mday < rule->month_day && is_last_day(*day));
    return true;
}

time_t log_date_next(const char *date, time_t now)
{
    struct rule rule;
    struct tm tm;
    time_t next;

    if (!date || !parse(date, &rule))
        return 0;
    localtime_r(&now, &tm);
    tm.tm_sec = 0;
    tm.tm_min = rule.minute;
    if (!rule.is_hourly)
        tm.tm_hour = rule.hour;
    /* At most the rest of this month and all of the next. */
    for (int tries = 0; tries < 2 * LAST_DAY; tries++) {
        struct tm day = tm;
        day.tm_isdst = -1;
        next = mktime(&day);
        if (next > now && is_on(&rule, &day))
            return next;
        if (rule.is_hourly)
            tm.tm_hour++;
        else
            tm.tm_mday++;
    }
    return 0;
}
