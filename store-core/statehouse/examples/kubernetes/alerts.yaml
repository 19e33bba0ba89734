# Rules for Prometheus. They expect that it scrapes /metrics on port 8101 of each pod, also if that is not ready, under the job `jobs`.
groups:
  - name: jobs
    rules:
      - alert: JobsNoLeader
        expr: absent(raft_member_leader{job="jobs"} == 1)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No pod knows a leader, so the service takes no writes.
      - alert: JobsCommandsFail
        # Only a log in PostgreSQL has this metric.
        expr: store_instance_problems{job="jobs"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Commands through {{ $labels.instance }} fail. `status` shows why.
      - alert: JobsLogHalted
        # A repair may end a halt within seconds.
        expr: store_log_halted{job="jobs"} == 1
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: The database of {{ $labels.instance }} has lost writes or is a copy, so the log is halted. Run `resume`.
      - alert: JobsStateRescued
        expr: max(store_rescued_states{job="jobs"}) > 0
        labels: { severity: critical }
        annotations:
          summary: The database has lost writes, and keeps a state that has them. `resume` shows it.
      - alert: JobsMemberAway
        # Only voters count, and only as the pods that know a leader see them.
        expr: |
          min by (member) (
            raft_member_in_contact{job="jobs"}
            and raft_member_voter{job="jobs"} == 1
            and on (instance) raft_member_leader{job="jobs"} == 1
          ) == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Member {{ $labels.member }} is silent, so the cluster survives one failure less.
      - alert: JobsMemberWithoutVote
        expr: raft_member_voter{job="jobs"} == 0 or store_has_state{job="jobs"} == 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: A member was not added completely. Run `member add` or `member replace` again.
      - alert: JobsCheckpointFailing
        expr: store_checkpoint_failing{job="jobs"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot save a checkpoint, so its log grows. `status` shows why."
      - alert: JobsCertificateExpires
        expr: raft_certificate_expiry_timestamp_seconds{job="jobs"} - time() < 7 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.instance }} expires within a week, and was not renewed.
      - alert: JobsNearQuota
        expr: store_state_bytes{job="jobs"} / store_quota_bytes{job="jobs"} > 0.9
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The state has reached 90 % of its quota. Beyond the quota, writes that grow the state are refused.
      - alert: JobsNewHistory
        # A state has the epoch 0 until its first write. On PostgreSQL, the next two alerts watch the epochs.
        expr: |
          count(count by (cluster_id) (last_over_time(store_epoch_info{job="jobs"}[1d]))) > 1
          or count(count by (epoch) (last_over_time(store_epoch_info{job="jobs", epoch!="0"}[1d]))) > 1
          unless on () last_over_time(store_instance_problems{job="jobs"}[1d])
        labels: { severity: critical }
        annotations:
          summary: The service has had more than one cluster or epoch within a day. Unless you have restored or forced it, it may have lost data.
      - alert: JobsNewEpoch
        expr: |
          count(count by (epoch) (last_over_time(store_epoch_info{job="jobs", epoch!="0"}[1h]))) > 1
          and on () last_over_time(store_instance_problems{job="jobs"}[1h])
        labels: { severity: info }
        annotations:
          summary: The database has restarted or failed over, or the service was restored.
      - alert: JobsWritesMayBeLost
        # The database stores this time, so the alert also fires after an outage of any length.
        expr: time() - max(store_unwitnessed_epoch_timestamp_seconds{job="jobs"}) < 3600
        labels: { severity: critical }
        annotations:
          summary: The last leader has not survived a restart or a failover of the database, so nobody can tell whether writes are lost.
      - alert: JobsMembersDiffer
        expr: max by (member, table) (raft_member_differs{job="jobs"}) == 1
        labels: { severity: critical }
        annotations:
          summary: Member {{ $labels.member }} differs from the others in the table {{ $labels.table }}.
      - alert: JobsReleaseIncomplete
        # Both problems are normal for the minutes of a rollout.
        expr: store_problems{job="jobs", kind=~"canary_leads|unknown_fields"} > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The pod {{ $labels.instance }} has the problem {{ $labels.kind }}. `status` shows what to do.
      - alert: JobsUnusable
        # This rule and the next one cover each problem that has no rule above, also those of later releases.
        expr: store_problems{job="jobs", severity!="warning", kind!~"no_state|log_halted"} > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The pod {{ $labels.instance }} has the problem {{ $labels.kind }}. `status` shows what to do.
      - alert: JobsProblem
        expr: |
          store_problems{job="jobs", severity="warning",
            kind!~"commands_fail|state_rescued|member_silent|no_vote|member_without_vote|checkpoint_failing|member_differs|canary_leads|unknown_fields"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The pod {{ $labels.instance }} has the problem {{ $labels.kind }}. `status` shows what to do.
      - alert: JobsPodDown
        expr: up{job="jobs"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The pod {{ $labels.instance }} does not answer, so its problems are unknown.
      - alert: JobsBackupOverdue
        # The metric comes from kube-state-metrics. The alert fires three hours after the last backup, and also if there is none.
        expr: absent(time() - kube_cronjob_status_last_successful_time{namespace="prod", cronjob="jobs-backup"} < 90 * 60)
        for: 90m
        labels: { severity: warning }
        annotations:
          summary: The hourly backup is overdue.
