# A leader and a standby that run role.mjs. docs/operations/kubernetes.md explains it.
# Nobody calls these pods, so they have no Service and no preStop hook.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: copier
spec:
  replicas: 2
  # A new pod that crashes within this time stops the rollout.
  minReadySeconds: 5
  strategy:
    type: RollingUpdate
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: copier }
  template:
    metadata:
      labels: { app: copier }
    spec:
      # 20 s of STOP_MS, and 10 s to spare.
      terminationGracePeriodSeconds: 30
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
            matchLabels: { app: copier }
      containers:
        - name: copier
          image: example.invalid/copier:v1 # Your image.
          # Node.js must get SIGTERM itself, so no shell and no npm start it.
          command: [node, role.mjs]
          ports:
            - { name: http, containerPort: 3000 }
          env:
            - { name: KAFKA_BROKERS, value: "kafka.invalid:9092" } # Your brokers.
            - { name: PORT, value: "3000" }
            # The time until another pod takes over from one that does not come back.
            - { name: LEASE_MS, value: "15000" }
            - { name: STOP_MS, value: "20000" }
            # The member id. A restarted container keeps it, and so does not wait for its old lease.
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - { name: ROLE, value: copier }
            - { name: FROM_TOPIC, value: orders }
            - { name: TO_TOPIC, value: dispatched }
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
          # It passes once the pod has reached Kafka, whether it leads or not.
          readinessProbe:
            httpGet: { path: /ready, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          # There is no CPU limit, because a throttled process renews its lease late.
          resources:
            requests: { cpu: 250m, memory: 512Mi }
            limits: { memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: copier
spec:
  maxUnavailable: 1
  # Otherwise pods that wait for Kafka at their start can block the drain of a node.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app: copier }
