package train

import "convoy/api"

// An Event is a [Note], [Warning], [Progress], [Shared], [Estimated], [Started], [Step], [SweepStarted],
// [TrialEvaluated] or [TrialEnded]. Later releases may add others.
type Event interface{ event() }

// Note is a decision that the user should know of, such as files that were left out.
type Note string

// Warning says that a setting wastes workers, or is a caution about the data, the weights or the settings.
// The cautions of the result repeat the second kind.
type Warning string

// Progress says how far the work on a data set has come.
type Progress struct {
	What        string // for display, such as "decoding images"
	Unit        string // "bytes", or another noun in the plural
	Done, Total int64  // Total is 0 if it is unknown
}

// Shared has the secret token with which workers join through Options.Share.
type Shared struct{ Token string }

// Started says that the job has been submitted or resumed.
type Started struct {
	Dir    string
	Data   Data
	Status *api.JobStatus
}

// Step has the job's step, epoch, loss and last evaluations. It comes when they have changed,
// but not for every step of a fast job.
type Step struct{ Status *api.JobStatus }

// SweepStarted says that the sweep has been submitted or resumed.
type SweepStarted struct {
	Dir              string
	Workers, Threads int
	Record           *api.SweepRecord
}

// TrialEvaluated says that a trial has new metrics, or a reason why it has none.
type TrialEvaluated struct {
	Number int // from 1
	Trial  *api.Trial
}

// TrialEnded says that a trial has its outcome.
type TrialEnded TrialEvaluated

func (Note) event()           {}
func (Warning) event()        {}
func (Progress) event()       {}
func (Shared) event()         {}
func (Started) event()        {}
func (Step) event()           {}
func (SweepStarted) event()   {}
func (TrialEvaluated) event() {}
func (TrialEnded) event()     {}
