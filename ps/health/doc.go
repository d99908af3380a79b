// Package health keeps one health record for each machine that runs a worker,
// across all jobs and across restarts of the worker. A machine that keeps
// crashing, freezing or hanging gets an exponential back-off, like a container
// in Kubernetes' CrashLoopBackOff. Good steps clear its record.
//
// A [Tracker] has no clock and sends nothing. Package protocol gives it every
// worker heartbeat, and leaves backed-off machines out when it divides the
// workers among the jobs. Every replica has a Tracker, so a new leader already
// knows the machines that crash or freeze. The records are not stored on disk,
// and never affect a job's result.
//
// The package uses these terms:
//
//   - A process is one run of a worker, from its start to its end.
//   - A machine is a series of processes, each of which has replaced the one
//     before. Several workers that run side by side on one host count as
//     separate machines, so that a faulty one does not condemn the others.
//   - A fault is a crash, a series of freezes, or a hang.
//   - A strike is a fault that happens outside a back-off. Each strike doubles
//     the next back-off. Any other fault only restarts the current back-off.
//
// Start reading at tracker.go.
//
//   - machine.go has the record and the rules of the back-off.
//   - restarts.go finds the process that a new one replaces, which reveals crashes.
//   - freezes.go finds machines that keep pausing.
//   - hangs.go finds workers that cannot end a computation.
//   - deaths.go has the evidence from which package protocol decides whether a
//     job kills its workers.
//
// Only the leader of a job can tell that a worker hangs in that job, so package
// protocol reports this with [Tracker.RecordHang]. The tests are in ps/health_test.go,
// and the simulations in ps/protocol exercise the package too.
package health
