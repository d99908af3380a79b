# For `promtool test rules`. Values are a minute apart, and each check lists all alerts that fire.
rule_files: [alerts.yml]
tests:
  - name: a stall fires across an election, and ends with the next step
    interval: 1m
    input_series:
      - {series: 'convoy_job_step{instance="a", job_id="x"}', values: 1 5x5 stale}
      - {series: 'convoy_job_phase{instance="a", job_id="x", phase="running"}', values: 1x6 stale}
      - {series: 'convoy_job_step{instance="b", job_id="x"}', values: _x8 5x6 6+1x9}
      - {series: 'convoy_job_phase{instance="b", job_id="x", phase="running"}', values: _x8 1x20}
    promql_expr_test:
      - expr: &firing count by (alertname, cluster, instance, job_id) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ConvoyJobStalled", job_id="x"}', value: 1}
      - expr: *firing
        eval_time: 16m
        exp_samples: []

  - name: slow, paused, queued, displaced and ended jobs and long rounds are quiet
    interval: 1m
    input_series:
      - {series: 'convoy_job_step{instance="a", job_id="slow"}', values: 1x7 2x7 3x7}
      - {series: 'convoy_job_phase{instance="a", job_id="slow", phase="running"}', values: 1x30}
      - {series: 'convoy_job_step{instance="a", job_id="paused"}', values: 5x30}
      - {series: 'convoy_job_phase{instance="a", job_id="paused", phase="paused"}', values: 1x30}
      - {series: 'convoy_job_step{instance="a", job_id="queued"}', values: 5x30}
      - {series: 'convoy_job_phase{instance="a", job_id="queued", phase="queued"}', values: 1x30}
      - {series: 'convoy_job_step{instance="a", job_id="finished"}', values: 5x30}
      - {series: 'convoy_job_phase{instance="a", job_id="finished", phase="finished"}', values: 1x30}
      - {series: 'convoy_job_step{instance="a", job_id="cancelled"}', values: 5x30}
      - {series: 'convoy_job_phase{instance="a", job_id="cancelled", phase="cancelled"}', values: 1x30}
      - {series: 'convoy_job_step{instance="a", job_id="low"}', values: 5x30}
      - {series: 'convoy_job_phase{instance="a", job_id="low", phase="running"}', values: 1x30}
      - {series: 'convoy_job_displaced{instance="a", job_id="low"}', values: 1x30}
      - {series: 'convoy_job_step{instance="a", job_id="round"}', values: 5x30}
      - {series: 'convoy_job_phase{instance="a", job_id="round", phase="running"}', values: 1x30}
      - {series: 'convoy_job_in_round{instance="a", job_id="round"}', values: 1x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples: []
      - expr: *firing
        eval_time: 23m
        exp_samples: []

  - name: a failure fires once, though two leaders show it and none saw the job run
    interval: 1m
    input_series:
      - {series: 'convoy_job_step{instance="a", job_id="x"}', values: _x2 5x3 stale}
      - {series: 'convoy_job_phase{instance="a", job_id="x", phase="failed"}', values: _x2 1x3 stale}
      - {series: 'convoy_job_step{instance="b", job_id="x"}', values: _x5 5x5 stale}
      - {series: 'convoy_job_phase{instance="b", job_id="x", phase="failed"}', values: _x5 1x5 stale}
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples: []
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="ConvoyJobFailed", job_id="x"}', value: 1}
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="ConvoyJobFailed", job_id="x"}', value: 1}
      - expr: *firing
        eval_time: 15m
        exp_samples: []

  - name: a restart is quiet, and another cluster's leader does not count
    interval: 1m
    input_series:
      - {series: 'up{job="convoy-coordinator", cluster="c", instance="a"}', values: 1 0 1x3 0x9}
      - {series: 'convoy_leader{cluster="c", instance="a"}', values: 1 stale 1x3 stale}
      - {series: 'convoy_leader{cluster="d", instance="b"}', values: 1x15}
      - {series: 'up{job="convoy-worker", cluster="c", instance="w"}', values: 0x15}
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples: []
      - expr: *firing
        eval_time: 5m
        exp_samples: []
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="ConvoyNoLeader", cluster="c"}', value: 1}
          - {labels: '{alertname="ConvoyCoordinatorDown", cluster="c", instance="a"}', value: 1}

  - name: a lag fires across an election, and a short one is quiet
    interval: 1m
    input_series:
      - {series: 'convoy_coordinator_lag_seconds{cluster="c", instance="a", coordinator="slow"}', values: 0 60+60x2 stale}
      - {series: 'convoy_coordinator_lag_seconds{cluster="c", instance="b", coordinator="slow"}', values: _x5 30+60x9 0x9}
      - {series: 'convoy_coordinator_lag_seconds{cluster="c", instance="b", coordinator="restarted"}', values: _x5 0 30 90 0x17}
      - {series: 'convoy_survivable_failures{cluster="c", instance="a"}', values: 1 0x2 stale}
      - {series: 'convoy_survivable_failures{cluster="c", instance="b"}', values: _x5 0x9 1x9}
      - {series: 'convoy_voters{cluster="c", instance="a"}', values: 3x3 stale}
      - {series: 'convoy_voters{cluster="c", instance="b"}', values: _x5 3x19}
      - {series: 'convoy_survivable_failures{cluster="single", instance="d"}', values: 0x25}
      - {series: 'convoy_voters{cluster="single", instance="d"}', values: 1x25}
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="ConvoyCoordinatorLags", cluster="c"}', value: 1}
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="ConvoyCoordinatorLags", cluster="c"}', value: 1}
          - {labels: '{alertname="ConvoyNoSpareCoordinator", cluster="c"}', value: 1}
      - expr: *firing
        eval_time: 16m
        exp_samples: []

  - name: a disk fills up
    interval: 1m
    input_series:
      - {series: 'convoy_disk_free_bytes{instance="a"}', values: 300x9 150x9 50x9}
      - {series: 'convoy_disk_min_free_bytes{instance="a"}', values: 100x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 19m
        exp_samples:
          - {labels: '{alertname="ConvoyDiskLow", instance="a"}', value: 1}
      - expr: *firing
        eval_time: 22m
        exp_samples:
          - {labels: '{alertname="ConvoyDiskLow", instance="a"}', value: 1}
          - {labels: '{alertname="ConvoyDiskFull", instance="a"}', value: 1}

  - name: only a key that is not renewed fires
    interval: 1m
    input_series:
      - {series: 'convoy_key_expiry_timestamp_seconds{instance="a"}', values: 86400x20}
      - {series: 'convoy_key_expiry_timestamp_seconds{instance="renewed"}', values: 86400x5 95000x15}
      - {series: 'convoy_key_expiry_timestamp_seconds{instance="long"}', values: 31536000x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ConvoyKeyExpires", instance="a"}', value: 1}

  - name: a worker is quarantined
    interval: 1m
    input_series:
      - {series: 'convoy_workers{cluster="c", state="quarantined"}', values: 0x4 1x4}
      - {series: 'convoy_workers{cluster="c", state="idle"}', values: 2x9}
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="ConvoyWorkerQuarantined", cluster="c"}', value: 1}

  - name: a machine that keeps failing its trials fires across an election; a brief fault and a drained machine do not
    interval: 1m
    input_series:
      - {series: 'convoy_machine_unhealthy{instance="a", machine="bad", state="backed_off", cause="crash"}', values: 1x2 stale}
      - {series: 'convoy_machine_unhealthy{instance="b", machine="bad", state="backed_off", cause="crash"}', values: _x4 1x9}
      - {series: 'convoy_machine_unhealthy{instance="a", machine="brief", state="hung", cause="hang"}', values: 1 1 stale}
      - {series: 'convoy_machine_unhealthy{instance="a", machine="brief", state="on_trial", cause="hang"}', values: _x2 1x9}
      - {series: 'convoy_machine_unhealthy{instance="a", machine="in-repair", state="backed_off", cause="freeze"}', values: 1x12}
      - {series: 'convoy_machine_drained{instance="a", machine="in-repair"}', values: 1x12}
    alert_rule_test:
      - {alertname: ConvoyMachineUnhealthy, eval_time: 4m, exp_alerts: []}
      - alertname: ConvoyMachineUnhealthy
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, machine: bad, cause: crash}
            exp_annotations:
              summary: Machine bad is out of service after a crash.
              remedy: Run `coordinator cluster status` for its faults and its next trial, and read its worker's log. Use `coordinator cluster drain bad` while you repair it.

  - name: dead and refusing receivers fire, a busy one does not
    interval: 1m
    input_series:
      - {series: 'convoy_webhook_pending{cluster="dead"}', values: 1x20}
      - {series: 'convoy_webhook_pending{cluster="busy"}', values: 9x20}
      - {series: 'convoy_webhook_events_total{cluster="busy", result="delivered"}', values: 0+9x20}
      - {series: 'convoy_webhook_events_total{cluster="refusing", result="abandoned"}', values: 0 1x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples: []
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ConvoyWebhookFailing", cluster="dead"}', value: 1}
          - {labels: '{alertname="ConvoyWebhookFailing", cluster="refusing"}', value: 1}
