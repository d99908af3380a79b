package evaluate

import (
	"cmp"
	"context"
	"slices"

	"convoy/api"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
)

// A Model is a trained network as the user has named it.
type Model struct {
	Network *scoring.Network
	Name    string    // as the user gave it
	Run     runs.Run  // nil for published weights
	Best    bool      // the network is the run's best checkpoint
	Images  *data.Set // those that the user has named, in the network's form; nil for the network's own data set
}

// status returns nil for published weights, and for a model's file outside its run.
func (m Model) status(ctx context.Context) *api.JobStatus {
	if m.Run == nil {
		return nil
	}
	status, err := m.Run.Status(ctx)
	if err != nil {
		return nil
	}
	return status
}

// inItsRun returns m with the run that is around its file: see runs.Around.
func (m Model) inItsRun() Model {
	m.Run = runs.Around(m.Network, m.Run)
	return m
}

// Cautions returns what every user of the model must know. The results of this package include them.
func (m Model) Cautions(ctx context.Context) []cautions.Caution {
	return runmodel.Cautions(ctx, m.Run, m.Network, m.Name, m.Best)
}

// Replacing returns the cautions about what the model lacks of an older one, whose place it takes.
func (m Model) Replacing(ctx context.Context, older cautions.Outputs) []cautions.Caution {
	ownSet := func() *data.Set {
		set, _ := m.Network.Set() // a file outside its run has none
		return set
	}
	return runmodel.NamingModel(cautions.Warned(cautions.Replacing(ctx, older, cautions.OutputsOf(m.Network), ownSet)), m.Network, m.Name, m.Best)
}

// runCautions returns those of the run's cautions that are wanted.
func (m Model) runCautions(ctx context.Context, wanted func(cautions.Caution) bool) []cautions.Caution {
	return slices.DeleteFunc(cautions.OfJobs(m.status(ctx)), func(c cautions.Caution) bool { return !wanted(c) })
}

// CalibrationAdvice returns the command that calibrates the model.
func (m Model) CalibrationAdvice(ctx context.Context) runmodel.CalibrationAdvice {
	return runmodel.AdviseCalibration(ctx, m.Run, m.Network, m.Name, m.Best)
}

// imagesOf returns the images that the user has named. Without any, it returns the data set that has trained the
// network, with the corrections that were made since.
func (e Evaluator) imagesOf(ctx context.Context, m Model) (*data.Set, error) {
	if m.Images != nil {
		return m.Images, nil
	}
	set, err := m.Network.Set()
	if err != nil {
		return nil, failure.Usage(err)
	}
	return e.Opener.Like(ctx, m.Run).Amended(ctx, set, e.Reading)
}

// groupsOf returns the groups of set, which is the result of imagesOf. If lost is true, the set has groups that are
// not known. Most figures do not depend on the groups, so an error is only a note.
func (e Evaluator) groupsOf(ctx context.Context, m Model, set *data.Set) (groups core.Groups, lost bool) {
	var err error
	if m.Images == nil && m.Run != nil {
		groups, lost, err = e.Opener.GroupsOfRun(ctx, m.Run, m.Network.Recipe.Data, set)
	} else {
		groups, err = core.GroupsOf(set)
	}
	if err == nil { // a job's own training images have no copies among its held-out ones
		groups, err = core.WithCopies(ctx, set, groups, m.Network.TrainedOn(set.Manifest))
	}
	if err != nil {
		e.note("unknown_groups", "the figures of whole groups are left out: %v", err)
		return core.Groups{}, true
	}
	e.tell(groups.Notes...)
	return groups, lost
}

// FindThresholds sets a multi-label network's decision thresholds for its checkpoint. If there are none, it returns a
// note that says why.
func (e Evaluator) FindThresholds(ctx context.Context, m Model) (notice.Notice, error) {
	if !m.Network.LacksThresholds() {
		return notice.Notice{}, nil
	}
	if m.Run != nil {
		_ = m.Network.ReadThresholds(ctx, m.Run.Rows) // without a ledger, the validation examples give the same ones
	}
	meter := e.start("choosing thresholds", "examples")
	defer meter.Close()
	why, err := m.Network.ChooseThresholds(ctx, e.Pool, meter.Count)
	return why, cmp.Or(ctx.Err(), err)
}
