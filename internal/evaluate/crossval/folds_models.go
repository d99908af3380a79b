package crossval

import (
	"context"

	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/kernels"
)

// Files are the Models of a job whose folds were jobs.
type Files struct {
	Set   *core.Set
	Folds []string // the path of each fold's model
	Final string
	Pool  *kernels.Pool
}

func (f Files) fold(_ context.Context, fold int) (model, error) { return f.open(f.Folds[fold]) }
func (f Files) final(context.Context) (model, error)            { return f.open(f.Final) }

func (f Files) open(path string) (model, error) {
	t, err := scoring.Open(path)
	if err != nil {
		return nil, err
	}
	net := model(func(ctx context.Context, examples []int, see func(int, []float32, []float32)) error {
		return t.EachOutput(ctx, f.Pool, f.Set, lists.Map(examples, inTraining), see)
	})
	return net.rescaled(t.Decoder().Scales, f.Set.Manifest.Scales), nil
}

func inTraining(example int) scoring.Position {
	return scoring.Position{Split: core.Train, Index: example}
}
