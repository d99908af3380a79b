package control

// Mutations switches off safety rules of the FSM for mutation testing, one rule
// for each field. Only the simulation tests in ps/protocol set these fields, to
// show that an invariant fails without each rule. In production all fields are
// false.
type Mutations struct {
	// DeleteUnfinishedJobs, a deliberate bug for tests, lets the FSM delete jobs that
	// have not ended.
	DeleteUnfinishedJobs bool
	// DeleteTrialsOfUnfinishedSweep, a deliberate bug for tests, lets the FSM delete the trials
	// of a hyperparameter sweep that has not ended.
	DeleteTrialsOfUnfinishedSweep bool
	// DecideSweepRungEarly, a deliberate bug for tests, lets a hyperparameter sweep
	// prune trials at a rung of successive halving before all trials have
	// reached that rung.
	DecideSweepRungEarly bool
	// EndJobsWithoutCheckpoint, a deliberate bug for tests, ends a cancelled or failed job
	// immediately, without first committing its published steps and saving a
	// checkpoint.
	EndJobsWithoutCheckpoint bool
}
