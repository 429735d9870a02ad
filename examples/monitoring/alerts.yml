# Prometheus rules for the metrics of mandate/metrics. The times suit the default lease; raise them for a longer one.
# Scrape at least once a minute, with honor_labels: true. Otherwise a target's label role replaces ours.
# The labels cluster and namespace keep staging apart from production. Series without them work too.
# A role that all processes have left has no series. required-roles.yml alerts on that.
groups:
  - name: mandate
    rules:
      # increase() misses what a process counts before its first scrape. So for a process that began within the window,
      # these rules take the counter's value, if that is higher. An old process that is a new target brings no old events.
      - record: mandate:age_seconds
        expr: time() - last_over_time(mandate_start_time_seconds[3h])
      - record: mandate_runs:increase3m
        expr: >
          sum by (cluster, namespace, job, role, outcome) (
            increase(mandate_runs_total{outcome=~"done|failed",reason!="retried"}[3m]) > last_over_time(mandate_runs_total{outcome=~"done|failed",reason!="retried"}[3m])
            or last_over_time(mandate_runs_total{outcome=~"done|failed",reason!="retried"}[3m]) and on (cluster, namespace, job, instance) mandate:age_seconds < 3 * 60
            or increase(mandate_runs_total{outcome=~"done|failed",reason!="retried"}[3m])
          )
      - record: mandate_runs:increase30m
        expr: >
          sum by (cluster, namespace, job, role, outcome) (
            increase(mandate_runs_total{outcome=~"done|failed",reason!="retried"}[30m]) > last_over_time(mandate_runs_total{outcome=~"done|failed",reason!="retried"}[30m])
            or last_over_time(mandate_runs_total{outcome=~"done|failed",reason!="retried"}[30m]) and on (cluster, namespace, job, instance) mandate:age_seconds < 30 * 60
            or increase(mandate_runs_total{outcome=~"done|failed",reason!="retried"}[30m])
          )
      - record: mandate_runs:increase3h
        expr: >
          sum by (cluster, namespace, job, role, outcome) (
            increase(mandate_runs_total{outcome=~"done|failed",reason!="retried"}[3h]) > last_over_time(mandate_runs_total{outcome=~"done|failed",reason!="retried"}[3h])
            or last_over_time(mandate_runs_total{outcome=~"done|failed",reason!="retried"}[3h]) and on (cluster, namespace, job, instance) mandate:age_seconds < 3 * 3600
            or increase(mandate_runs_total{outcome=~"done|failed",reason!="retried"}[3h])
          )
      - record: mandate_failed_terms:increase15m
        expr: >
          sum by (cluster, namespace, job, role, reason) (
            increase(mandate_failed_terms_total[15m]) > last_over_time(mandate_failed_terms_total[15m])
            or last_over_time(mandate_failed_terms_total[15m]) and on (cluster, namespace, job, instance) mandate:age_seconds < 15 * 60
            or increase(mandate_failed_terms_total[15m])
          )
      - record: mandate_failed_terms:increase1h
        expr: >
          sum by (cluster, namespace, job, role, reason) (
            increase(mandate_failed_terms_total[1h]) > last_over_time(mandate_failed_terms_total[1h])
            or last_over_time(mandate_failed_terms_total[1h]) and on (cluster, namespace, job, instance) mandate:age_seconds < 3600
            or increase(mandate_failed_terms_total[1h])
          )
      - record: mandate_losses:increase15m
        expr: >
          sum by (cluster, namespace, job, role) (
            increase(mandate_losses_total{reason!="closed"}[15m]) > last_over_time(mandate_losses_total{reason!="closed"}[15m])
            or last_over_time(mandate_losses_total{reason!="closed"}[15m]) and on (cluster, namespace, job, instance) mandate:age_seconds < 15 * 60
            or increase(mandate_losses_total{reason!="closed"}[15m])
          )
      - record: mandate_late_renewals:increase15m
        expr: >
          sum by (cluster, namespace, job, instance, role) (
            increase(mandate_late_renewals_total[15m]) > last_over_time(mandate_late_renewals_total[15m])
            or last_over_time(mandate_late_renewals_total[15m]) and on (cluster, namespace, job, instance) mandate:age_seconds < 15 * 60
            or increase(mandate_late_renewals_total[15m])
          )
      - record: mandate_unknown_commits:increase15m
        expr: >
          sum by (cluster, namespace, job, role) (
            increase(mandate_guarded_writes_total{outcome="commit_unknown"}[15m]) > last_over_time(mandate_guarded_writes_total{outcome="commit_unknown"}[15m])
            or last_over_time(mandate_guarded_writes_total{outcome="commit_unknown"}[15m]) and on (cluster, namespace, job, instance) mandate:age_seconds < 15 * 60
            or increase(mandate_guarded_writes_total{outcome="commit_unknown"}[15m])
          )
      - alert: MandateNoLeader
        # Scrapes can miss all holders of a busy lock. So many terms count as a leader, unless they fail.
        expr: >
          sum by (cluster, namespace, job, role) (mandate_held) == 0
          unless (
            sum by (cluster, namespace, job, role) (increase(mandate_acquisitions_total{outcome="won"}[2m])) > 3
            unless sum by (cluster, namespace, job, role) (increase(mandate_failed_terms_total[2m])) > 0
          )
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Nobody leads {{ $labels.role }}. Run mandate describe and mandate doctor."
      - alert: MandateUnhealthy
        expr: mandate_healthy == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is unhealthy in {{ $labels.role }}. Its client's health() gives the reason."
      - alert: MandateFleetUnhealthy
        expr: mandate_fleet_healthy == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is unhealthy in {{ $labels.fleet }}. The fleet's health() gives the reason."
      - alert: MandateLeaderFlapping
        expr: mandate_losses:increase15m > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.role }} keeps losing its leader. See the reason label of mandate_losses_total."
      - alert: MandateLeaderFailing
        expr: >
          sum by (cluster, namespace, job, role) (mandate_failed_terms:increase1h{reason="error"}) > 3.5
          and sum by (cluster, namespace, job, role) (mandate_failed_terms:increase15m{reason="error"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "The function that leads {{ $labels.role }} keeps throwing or timing out. The replicas log the error."
      - alert: MandateLeaderRestarting
        # A process that crashes takes its counters with it. So this counts the terms that were the first of their process.
        # A deploy brings at most one for each replica, and so does a busy lock. The rule allows two deploys in 15 minutes, or four
        # in an hour. It allows fewer terms whose predecessor did not resign. The last line ends the alert when the restarts end.
        expr: >
          (
            changes((max by (cluster, namespace, job, role) (mandate_term and ignoring (outcome) mandate_acquisitions_total{outcome="won"} == 1))[15m:15s])
            > 2 * max_over_time((count by (cluster, namespace, job, role) (mandate_acquisitions_total{outcome="won"}))[15m:15s])
            or
            changes((max by (cluster, namespace, job, role) (mandate_term and ignoring (outcome) mandate_acquisitions_total{outcome="won"} == 1))[1h:15s])
            > 4 * max_over_time((count by (cluster, namespace, job, role) (mandate_acquisitions_total{outcome="won"}))[1h:15s])
            or
            changes((max by (cluster, namespace, job, role) (
              mandate_term and ignoring (outcome) mandate_acquisitions_total{outcome="won"} == 1
              and ignoring (reason) mandate_failed_terms_total{reason="abandoned"} > 0
            ))[1h:15s])
            >= clamp(max_over_time((count by (cluster, namespace, job, role) (mandate_acquisitions_total{outcome="won"}))[1h:15s]), 3, 5)
          )
          and changes((max by (cluster, namespace, job, role) (mandate_term and ignoring (outcome) mandate_acquisitions_total{outcome="won"} == 1))[20m:15s]) > 0
        labels: { severity: warning }
        annotations:
          summary: "The processes that lead {{ $labels.role }} keep ending. Read the last lines of their logs."
      - alert: MandateRenewalsLate
        expr: mandate_late_renewals:increase15m > 2.5
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} renews its lease on {{ $labels.role }} late. Look for a blocked event loop or slow brokers."
      - alert: MandateWritesFailing
        # The outcome "error" is a transaction that the application rolled back by throwing.
        expr: >
          sum by (cluster, namespace, job, role) (rate(mandate_guarded_writes_total{outcome!~"committed|error"}[5m]))
          / sum by (cluster, namespace, job, role) (rate(mandate_guarded_writes_total[5m])) > 0.05
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "More than 5% of the writes of {{ $labels.role }} fail. See the outcome label of mandate_guarded_writes_total."
      - alert: MandateCommitUnknown
        expr: mandate_unknown_commits:increase15m > 0
        labels: { severity: warning }
        annotations:
          summary: "A commit of {{ $labels.role }} got no response. Check whether its records are in the topic before you write them again."
      - alert: MandateRunOverdue
        # In a pause, a run by hand delays no later runs.
        expr: mandate_run_overdue > 0 unless mandate_job_paused > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A run of {{ $labels.role }} in {{ $labels.instance }} is delaying later runs. If it hangs, restart that process."
      - alert: MandateJobFailing
        # Runs have failed for good, and none has succeeded on any replica. The three windows suit frequent and rare jobs.
        # A paused job cannot succeed. Its gauge is missing during a failover, so the last line looks back.
        expr: >
          ((
            sum by (cluster, namespace, job, role) (mandate_runs:increase3m{outcome="failed"}) > 1.5
            unless sum by (cluster, namespace, job, role) (mandate_runs:increase3m{outcome="done"}) > 0
          ) or (
            sum by (cluster, namespace, job, role) (mandate_runs:increase30m{outcome="failed"}) > 1.5
            unless sum by (cluster, namespace, job, role) (mandate_runs:increase30m{outcome="done"}) > 0
          ) or (
            sum by (cluster, namespace, job, role) (mandate_runs:increase3h{outcome="failed"}) > 0
            unless sum by (cluster, namespace, job, role) (mandate_runs:increase3h{outcome="done"}) > 0
          ))
          unless max by (cluster, namespace, job, role) (max_over_time(mandate_job_paused[3m])) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The runs of {{ $labels.role }} fail, and none succeeds. Run mandate describe."
      - alert: MandateEntityUnserved
        expr: mandate_fleet_oldest_unserved_seconds > 30
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "An entity of {{ $labels.fleet }} has been unavailable for over 30 s. The fleet's health() in {{ $labels.instance }} names it."
      - alert: MandateMemberStranded
        expr: mandate_fleet_stranded > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is overloaded, and no other member of {{ $labels.fleet }} can take over work. Add members."
      - alert: MandateShardHeldUp
        expr: sum by (cluster, namespace, job, fleet, reason) (mandate_shard_readers_waiting) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Shards of {{ $labels.fleet }} cannot read: {{ $labels.reason }}. The fleet's health() has details."
      - alert: MandateMessageFailing
        # Without the instance, the alert goes on when the entity's partition moves.
        expr: max by (cluster, namespace, job, fleet, entity) (mandate_fleet_stuck_entity) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A message to {{ $labels.entity }} of {{ $labels.fleet }} keeps failing. Run mandate fleet messages."
      - alert: MandateMessagesOverdue
        expr: max by (cluster, namespace, job, fleet) (mandate_fleet_oldest_due_message_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Messages of {{ $labels.fleet }} are over a minute late. Run mandate fleet messages."
      - alert: MandateDeadLetters
        # The series begins with the first dead letter. That it is new says nothing if the target is new too.
        expr: >
          sum by (cluster, namespace, job, fleet, topic) (
            increase(mandate_feed_dead_letters_total[10m]) > 0
            or last_over_time(mandate_feed_dead_letters_total[10m]) > 0 and on (cluster, namespace, job, instance) mandate:age_seconds < 10 * 60
            or (mandate_feed_dead_letters_total > 0 unless mandate_feed_dead_letters_total offset 10m)
            unless on (cluster, namespace, job, instance) (mandate_start_time_seconds unless mandate_start_time_seconds offset 10m)
          )
        labels: { severity: warning }
        annotations:
          summary: "The feed of {{ $labels.topic }} is writing dead letters. Their mandate-error header gives the reason."
      - alert: MandatePausedBacklog
        expr: max by (cluster, namespace, job, fleet, entity) (mandate_fleet_paused_backlog)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Paused entities of {{ $labels.fleet }} may soon stop its feeds. {{ $labels.entity }} holds {{ $value }} messages. Resume it, or run mandate fleet discard --all --keep-timers."
