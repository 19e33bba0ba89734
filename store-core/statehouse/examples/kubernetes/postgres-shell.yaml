# An idle pod with the settings of `postgres.yaml`, in which you run `init`. Applying this file creates no data.
# Keep its quota and its memory limit equal to those of that file.
apiVersion: v1
kind: Pod
metadata: { name: jobs-shell, namespace: prod }
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 1000
    runAsGroup: 1000
    fsGroup: 1000
    seccompProfile: { type: RuntimeDefault }
  containers:
    - name: jobs
      image: jobs:1
      command: [sleep, infinity]
      env:
        - name: DATABASE_URL
          valueFrom:
            secretKeyRef: { name: jobs-database, key: url }
        - name: DATABASE_SCHEMA
          valueFrom:
            secretKeyRef: { name: jobs-database, key: schema }
        - { name: DATABASE_PASSWORD_FILE, value: /database/password }
        - { name: QUOTA_MIB, value: "32" }
        - { name: MALLOC_ARENA_MAX, value: "2" }
      resources:
        limits: { memory: 1Gi }
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        - { name: database, mountPath: /database, readOnly: true }
  volumes:
    - name: database
      secret: { secretName: jobs-database, defaultMode: 0440 }
