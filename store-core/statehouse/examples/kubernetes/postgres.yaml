# Two instances on PostgreSQL, in the namespace `prod`. They need the Secret `jobs-database`. See the guide "Running on PostgreSQL".
---
# For clients. It has only the pods that are ready.
apiVersion: v1
kind: Service
metadata: { name: jobs-api, namespace: prod }
spec:
  selector: { app: jobs }
  ports:
    - { name: http, port: 80, targetPort: http }
---
# It has an effect only if the cluster's network plugin enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: jobs, namespace: prod }
spec:
  podSelector:
    matchLabels: { app: jobs }
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 8100 }]
      from: [{ podSelector: { matchLabels: { jobs-client: "true" } } }]
    - ports: [{ port: 8101 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: jobs, namespace: prod }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: jobs }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: jobs, namespace: prod }
spec:
  replicas: 2
  minReadySeconds: 5
  progressDeadlineSeconds: 900
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: jobs }
  template:
    metadata:
      labels: { app: jobs }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: { app: jobs }
      containers:
        - name: jobs
          image: jobs:1
          env:
            - name: DATABASE_URL
              valueFrom:
                secretKeyRef: { name: jobs-database, key: url }
            - name: DATABASE_SCHEMA
              valueFrom:
                secretKeyRef: { name: jobs-database, key: schema }
            - { name: DATABASE_PASSWORD_FILE, value: /database/password }
            - { name: QUOTA_MIB, value: "32" }
            - { name: ADMIN_SOCKET, value: /run/jobs/admin.sock }
            - { name: MALLOC_ARENA_MAX, value: "2" }
          ports:
            - { name: http, containerPort: 8100 }
            - { name: monitoring, containerPort: 8101 }
          startupProbe:
            httpGet: { path: /healthz, port: monitoring }
            periodSeconds: 1
            failureThreshold: 600
          livenessProbe:
            httpGet: { path: /healthz, port: monitoring }
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: monitoring }
            periodSeconds: 2
            timeoutSeconds: 2
          lifecycle:
            preStop:
              sleep: { seconds: 5 }
          resources:
            requests: { cpu: 300m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - { name: socket, mountPath: /run/jobs }
            - { name: database, mountPath: /database, readOnly: true }
      volumes:
        - { name: socket, emptyDir: {} }
        - name: database
          secret: { secretName: jobs-database, defaultMode: 0440 }
