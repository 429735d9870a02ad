# A fleet of three pods that run fleet.mjs, for Kubernetes 1.30 or newer. docs/operations/kubernetes.md explains it.
# It is a Deployment, because a StatefulSet cannot start a new pod before it stops the old one.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: counters
spec:
  replicas: 3
  # A new member reads its partitions after it is ready. Raise this to the time of that read.
  minReadySeconds: 10
  strategy:
    type: RollingUpdate
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: counters }
  template:
    metadata:
      labels: { app: counters, version: v1 }
    spec:
      # 5 s of preStop, 120 s of STOP_MS, and 5 s to spare.
      terminationGracePeriodSeconds: 130
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          # Without this, the old pods of a rollout count too, and new pods end up on one node.
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: { app: counters }
      containers:
        - name: counters
          image: example.invalid/counters:v1 # Your image.
          # Node.js must get SIGTERM itself, so no shell and no npm start it.
          command: [node, fleet.mjs]
          ports:
            - { name: http, containerPort: 3000 }
            # The pods call each other's entities here. The Service leaves this port out.
            - { name: http-calls, containerPort: 7070 }
          env:
            - { name: KAFKA_BROKERS, value: "kafka.invalid:9092" } # Your brokers.
            - { name: PORT, value: "3000" }
            - { name: CALL_PORT, value: "7070" }
            # It signs the calls. Create it: kubectl create secret generic counters --from-literal=secret=$(openssl rand -hex 32)
            - name: SECRET
              valueFrom:
                secretKeyRef: { name: counters, key: secret }
            # The time until another pod takes over from one that does not come back.
            - { name: LEASE_MS, value: "15000" }
            # How long a retry with the same Idempotency-Key counts once. It must be at least four leases.
            - { name: ID_MS, value: "600000" }
            # A stopping pod serves on while others read its partitions, for up to half of this time. It exits when done.
            - { name: STOP_MS, value: "120000" }
            # The member id. A restarted container keeps it, and so does not wait for its old lease.
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            # The address at which the other pods reach this one.
            - name: POD_IP
              valueFrom:
                fieldRef: { fieldPath: status.podIP }
            - name: VERSION
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['version']" }
            - { name: FLEET, value: counters }
          # The startup and liveness probes do not depend on Kafka, because a restart does not end an outage.
          startupProbe:
            httpGet: { path: /live, port: http }
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /live, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          # It passes once the pod has joined, and goes on passing while Kafka is away.
          readinessProbe:
            httpGet: { path: /ready, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          # Requests keep arriving until every proxy has learnt that the pod is stopping.
          lifecycle:
            preStop:
              sleep: { seconds: 5 }
          # There is no CPU limit, because a throttled process renews its lease late.
          # The memory is 256 MiB for the default of durable.cacheBytes, and 512 MiB for all else.
          resources:
            requests: { cpu: 250m, memory: 768Mi }
            limits: { memory: 768Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: counters
spec:
  # A budget ignores minReadySeconds. To slow evictions down, give the readiness probe an initialDelaySeconds.
  maxUnavailable: 1
  # Otherwise pods that wait for Kafka at their start can block the drain of a node.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app: counters }
---
apiVersion: v1
kind: Service
metadata:
  name: counters
spec:
  selector: { app: counters }
  ports:
    - { name: http, port: 80, targetPort: http }
