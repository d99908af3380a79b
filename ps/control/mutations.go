package control

// Mutations switches off rules, one for each field. Only the simulation in ps/protocol does that,
// to show what each rule is for.
type Mutations struct {
	DeleteRunning bool // jobs are deleted although they have not ended
	DeleteTrials  bool // trials are deleted although their sweep has not
	DecideEarly   bool // a rung is decided while trials are on their way to it
	EndUnsaved    bool // jobs end without coming to rest
}
