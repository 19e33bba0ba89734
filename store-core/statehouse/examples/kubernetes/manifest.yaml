# Three members in the namespace `prod`. They need the Secret `jobs-tls`. The guide "Running in Kubernetes" explains each setting.
apiVersion: v1
kind: ConfigMap
metadata: { name: jobs, namespace: prod }
data:
  MEMBERS: >-
    0=jobs-0.jobs.prod.svc.cluster.local:7100,
    1=jobs-1.jobs.prod.svc.cluster.local:7100,
    2=jobs-2.jobs.prod.svc.cluster.local:7100
  TLS_NAME: member.jobs.prod.svc.cluster.local
  QUOTA_MIB: "32"
---
# Gives each pod its name, for the other members.
apiVersion: v1
kind: Service
metadata: { name: jobs, namespace: prod }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: jobs }
  ports:
    - { name: members, port: 7100 }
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
    - ports: [{ port: 7100 }]
      from: [{ podSelector: { matchLabels: { app: jobs } } }]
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
kind: StatefulSet
metadata: { name: jobs, namespace: prod }
spec:
  serviceName: jobs
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 5
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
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
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: jobs }
      containers:
        - name: jobs
          image: jobs:1
          envFrom:
            - configMapRef: { name: jobs }
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: ADDRESS
              value: $(POD_NAME).jobs.prod.svc.cluster.local:7100
            - { name: MALLOC_ARENA_MAX, value: "2" }
          ports:
            - { name: members, containerPort: 7100 }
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
            httpGet: { path: "/readyz?voter", port: monitoring }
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
            - { name: data, mountPath: /data }
            - { name: tls, mountPath: /tls, readOnly: true }
      volumes:
        - name: tls
          secret: { secretName: jobs-tls, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 2Gi }
