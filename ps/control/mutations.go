package control

// Mutations switches off safety rules of the FSM for mutation testing, one rule
// for each field. Only the simulation tests in ps/protocol set these fields, to
// show that an invariant fails without each rule. In production all fields are
// false.
type Mutations struct {
	// DeleteRunning, a deliberate bug for tests, lets the FSM delete jobs that
	// have not ended.
	DeleteRunning bool
	// DeleteTrials, a deliberate bug for tests, lets the FSM delete the trials
	// of a hyperparameter sweep that has not ended.
	DeleteTrials bool
	// DecideEarly, a deliberate bug for tests, lets a hyperparameter sweep
	// prune trials at a rung of successive halving before all trials have
	// reached that rung.
	DecideEarly bool
	// EndUnsaved, a deliberate bug for tests, ends a cancelled or failed job
	// immediately, without first committing its published steps and saving a
	// checkpoint.
	EndUnsaved bool
}
