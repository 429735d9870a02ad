# Prometheus rules for the roles that must always have a leader. Replace these names, which are those of the examples, with yours.
# Leave out locks and migrations, which are vacant on purpose.
# If one Prometheus scrapes staging and production, repeat each rule with a matcher such as namespace="production".
# Scrape with honor_labels: true. Otherwise a target's label role replaces ours, and these rules fire for ever.
groups:
  - name: mandate-required-roles
    rules:
      - alert: MandateRoleVacant
        expr: absent(max_over_time(mandate_held{role="copier"}[1m]) > 0)
        for: 1m
        labels: { severity: critical, role: copier }
        annotations:
          summary: "No process reports that it leads copier. Run mandate describe copier."
      - alert: MandateRoleVacant
        expr: absent(max_over_time(mandate_held{role="control-plane"}[1m]) > 0)
        for: 1m
        labels: { severity: critical, role: control-plane }
        annotations:
          summary: "No process reports that it leads control-plane. Run mandate describe control-plane."
