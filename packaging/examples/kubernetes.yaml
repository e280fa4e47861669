# SPDX-License-Identifier: Apache-2.0
# One broker with a disk of its own: kubectl apply -f kubernetes.yaml. Clients connect to the service "rabbitmq".
apiVersion: v1
kind: Secret
metadata:
  name: rabbitmq
stringData:
  RABBITMQ_DEFAULT_USER: admin
  RABBITMQ_DEFAULT_PASS: change-me
---
apiVersion: v1
kind: Service
metadata:
  name: rabbitmq
spec:
  selector: {app: rabbitmq}
  ports:
    - {name: amqp, port: 5672}
    - {name: management, port: 15672}
    - {name: prometheus, port: 15692}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rabbitmq
spec:
  serviceName: rabbitmq
  replicas: 1 # for a cluster, see docs/formation.md
  selector:
    matchLabels: {app: rabbitmq}
  template:
    metadata:
      labels: {app: rabbitmq}
    spec:
      # The user "rabbitmq" of the image; fsGroup lets it write to the disk.
      securityContext: {runAsNonRoot: true, runAsUser: 999, runAsGroup: 999, fsGroup: 999}
      terminationGracePeriodSeconds: 600
      containers:
        - name: rabbitmq
          image: tokkimq
          envFrom:
            - secretRef: {name: rabbitmq}
          ports:
            - {name: amqp, containerPort: 5672}
            - {name: management, containerPort: 15672}
            - {name: prometheus, containerPort: 15692}
          startupProbe: # a long log takes time to read
            exec: {command: [rabbitmq-diagnostics, -q, check_running]}
            periodSeconds: 5
            failureThreshold: 120
          readinessProbe:
            tcpSocket: {port: amqp}
          livenessProbe:
            exec: {command: [rabbitmq-diagnostics, -q, ping]}
            periodSeconds: 30
            timeoutSeconds: 10
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 1Gi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/rabbitmq}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
