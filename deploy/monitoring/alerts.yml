# The leader's series move to another instance after an election, and are missing during it.
# So the rules about them drop the instance and look back three minutes.
groups:
  - name: convoy
    rules:
      - alert: ConvoyJobStalled
        expr: |
          (
              max by (cluster, job_id) (max_over_time(convoy_job_step[3m]))
            ==
              min by (cluster, job_id) (min_over_time(convoy_job_step[3m]))
          )
          unless on (cluster, job_id) max_over_time(convoy_job_phase{phase!~"running|pausing"}[3m])
          unless on (cluster, job_id) max_over_time(convoy_job_displaced[3m]) == 1
          unless on (cluster, job_id) max_over_time(convoy_job_in_round[3m]) == 1
        for: 7m
        labels: {severity: warning}
        annotations:
          summary: Job {{ $labels.job_id }} has taken no step for ten minutes.
          remedy: Run `coordinator job status {{ $labels.job_id }}` to see what it waits for. Usually a worker or NATS must be started, all machines are drained, or a disk is full.

      - alert: ConvoyJobFailed
        expr: max by (cluster, job_id, phase, sweep) (max_over_time(convoy_job_phase{phase=~"failed|suspect"}[3m]))
        labels: {severity: warning}
        annotations:
          summary: Job {{ $labels.job_id }} has ended as {{ $labels.phase }}.
          remedy: Run `coordinator job status {{ $labels.job_id }}` for the cause. Correct it and submit the job again.

      - alert: ConvoyNoLeader
        expr: group by (cluster) (up{job="convoy-coordinator"}) unless on (cluster) convoy_leader == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Cluster {{ $labels.cluster }} has no leader, so no job runs.
          remedy: Start a majority of the coordinators, and check the network between them. If they are lost for good, see `coordinator cluster recover --help`.

      - alert: ConvoyCoordinatorDown
        expr: up{job="convoy-coordinator"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Coordinator {{ $labels.instance }} does not answer.
          remedy: Read the end of its log and start it again. Replace a lost machine with `coordinator cluster remove` and `coordinator cluster add`.

      # A coordinator that is down lags too, so this alert waits longer than the one above.
      - alert: ConvoyCoordinatorLags
        expr: min by (cluster, coordinator) (min_over_time(convoy_coordinator_lag_seconds[3m])) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Coordinator {{ $labels.coordinator }} has been behind the leader's log for five minutes.
          remedy: Run `coordinator cluster status` twice to see whether it catches up. If not, check its disk and its network link.

      # With one or two voters, a cluster never survives a failure.
      - alert: ConvoyNoSpareCoordinator
        expr: |
          max by (cluster) (max_over_time(convoy_survivable_failures[3m])) == 0
          and on (cluster) max_over_time(convoy_voters[3m]) > 2
        for: 7m
        labels: {severity: critical}
        annotations:
          summary: Cluster {{ $labels.cluster }} stops if one more coordinator fails.
          remedy: Run `coordinator cluster status`, and repair the coordinators that have a problem.

      - alert: ConvoyDiskLow
        expr: convoy_disk_free_bytes < 2 * convoy_disk_min_free_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Coordinator {{ $labels.instance }} has only {{ $value | humanize1024 }}B free.
          remedy: Find large jobs with `coordinator job usage` and delete them, or set `coordinator cluster retention`.

      - alert: ConvoyDiskFull
        expr: convoy_disk_free_bytes < convoy_disk_min_free_bytes
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Coordinator {{ $labels.instance }} has no room for new jobs and data.
          remedy: Free space with `coordinator job delete` and `coordinator data delete`, or enlarge the disk.

      # A key that is valid for under two weeks is healthy while it is renewed.
      - alert: ConvoyKeyExpires
        expr: |
          convoy_key_expiry_timestamp_seconds - time() < 14 * 86400
          unless changes(convoy_key_expiry_timestamp_seconds[2d]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The key of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          remedy: Look for "refresh the key" in its log, which says why renewal fails, or make a new key with `coordinator keys add`.

      - alert: ConvoyWorkerQuarantined
        expr: max by (cluster) (max_over_time(convoy_workers{state="quarantined"}[3m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A worker of cluster {{ $labels.cluster }} has computed wrong results.
          remedy: Find it with `coordinator cluster status`. Test its memory and processor, then start it again. Check its jobs with `coordinator job verify`.

      # A fault that ends within two minutes is quiet, and so is a machine that an operator has drained.
      - alert: ConvoyMachineUnhealthy
        expr: |
          max by (cluster, machine, cause) (max_over_time(convoy_machine_unhealthy{state!="on_trial"}[3m]))
          unless on (cluster, machine) max_over_time(convoy_machine_drained[3m])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Machine {{ $labels.machine }} is out of service after a {{ $labels.cause }}.
          remedy: Run `coordinator cluster status` for its faults and its next trial, and read its worker's log. Use `coordinator cluster drain {{ $labels.machine }}` while you repair it.

      - alert: ConvoyWebhookFailing
        expr: |
          sum by (cluster) (increase(convoy_webhook_events_total{result="abandoned"}[1h])) > 0
          or (
            max by (cluster) (max_over_time(convoy_webhook_pending[3m])) > 0
            unless on (cluster) increase(convoy_webhook_events_total{result="delivered"}[5m]) > 0
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Cluster {{ $labels.cluster }} cannot report the ends of jobs.
          remedy: Look for "webhook" in the leader's log. Start the receiver, or correct --webhook on all coordinators.
