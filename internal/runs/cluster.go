package runs

import (
	"context"
	"fmt"
	"iter"
	"os"
	"slices"

	"convoy/api"
	"convoy/client"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/runs/verify"
	"convoy/internal/system/platform"
	"convoy/job"
)

// clusterJob is the Run of a cluster's job.
type clusterJob struct {
	finder *Finder
	status *api.JobStatus
}

// RunOf returns the Run of a status that a reader has given, or nil if that is neither a client nor Folders.
func RunOf(ctx context.Context, from Reader, s *api.JobStatus) Run {
	if cl, remote := from.(*client.Client); remote {
		return &clusterJob{&Finder{client: cl}, s}
	}
	if local := LocalRun(ctx, from, s.Job); local != nil {
		return local.Run
	}
	return nil
}

func (j *clusterJob) ID() string                                     { return j.status.Job }
func (j *clusterJob) Reader() Reader                                 { return j.finder.client }
func (j *clusterJob) Status(context.Context) (*api.JobStatus, error) { return j.status, nil }

func (j *clusterJob) Began() int64 {
	if _, is := CrossValidated(j.status); is { // it has started with its first fold
		return 0
	}
	return j.status.StartedUnixNanos
}

func (j *clusterJob) Recipe() ([]byte, error) { return []byte(j.status.Recipe), nil }

func (j *clusterJob) Rows(ctx context.Context, from uint64) iter.Seq2[*api.LedgerRow, error] {
	return j.Reader().Rows(ctx, j.ID(), from)
}

func (j *clusterJob) History(ctx context.Context) ([]EpochJSON, error) {
	h, err := HistoryFrom(j.status, j.Rows(ctx, 0))
	return h.JSON(), err
}

func (j *clusterJob) Label(ctx context.Context, change *api.JobLabel) (_ job.Metadata, err error) {
	s := j.status
	if !onlyReads(change) {
		s, err = j.finder.client.Label(ctx, j.ID(), change.Add, change.Remove, change.Notes)
	}
	return job.Metadata{Tags: s.GetTags(), Notes: s.GetNotes()}, err
}

func (j *clusterJob) Model(ctx context.Context, best bool) (string, error) {
	fetch, name := j.finder.client.Model, j.ID()
	if best {
		fetch, name = j.finder.client.BestModel, name+"-best"
	}
	path, err := j.finder.download(name + ".safetensors")
	if err != nil {
		return "", err
	}
	s, err := fetch(ctx, j.ID(), path)
	if err == nil {
		step, _ := s.Checkpoint(best)
		j.finder.Note(fmt.Sprintf("the weights are those of job %s at step %d of %d", s.Job, step, s.ModelStep()))
	}
	return path, err
}

func (j *clusterJob) WriteModel(ctx context.Context, best bool, f *os.File) (*api.JobStatus, error) {
	return j.Reader().WriteModel(ctx, j.ID(), best, f)
}

func (j *clusterJob) Manifest(ctx context.Context) (*core.Manifest, error) {
	recipe, err := recipeOf(j)
	if err != nil {
		return nil, err
	}
	m, err := j.Reader().Manifest(ctx, recipe.Data)
	return &m, err
}

func (j *clusterJob) sets() client.Sets {
	sets := j.finder.client.Sets()
	sets.Trouble = func(err error) { j.finder.Note("a shard could not be fetched, trying again: " + err.Error()) }
	return sets
}

func (j *clusterJob) Data(life context.Context, _ func(error)) (*core.Set, *core.Lazy, error) {
	recipe, err := recipeOf(j)
	if err != nil {
		return nil, nil, err
	}
	return j.sets().Open(life, life, recipe)
}

// Record downloads a checkpoint only when it is needed.
func (j *clusterJob) Record(ctx context.Context) (verify.Run, error) {
	recipe, err := recipeOf(j)
	if err != nil {
		return verify.Run{}, err
	}
	run := verify.Run{
		Recipe: recipe, Rows: j.Rows(ctx, 0), Digests: map[int]digest.Sum{}, Data: j.Data,
		Start:   func(ctx context.Context) (*core.Blob, error) { return j.sets().Blob(ctx, recipe.Stored()) },
		Teacher: func(ctx context.Context) (*core.Blob, error) { return j.sets().Blob(ctx, recipe.Teacher.Stored()) },
	}
	if sum, err := digest.Parse(j.status.Digest); err == nil {
		run.Digests[int(j.status.DigestStep)] = sum
	}
	for _, step := range keptSteps(j.status, recipe) {
		run.States = append(run.States, verify.State{Step: step, File: func(ctx context.Context) (string, error) {
			path, err := j.finder.download("state.safetensors")
			if err != nil {
				return "", err
			}
			return path, j.finder.client.Checkpoint(ctx, j.ID(), step, path)
		}})
	}
	return run, nil
}

// keptSteps returns the steps whose checkpoints the coordinators keep: the newest ones, as
// many as the job file says, and the best.
func keptSteps(s *api.JobStatus, r job.Recipe) (steps []int) {
	newest := int(s.GetCheckpointStep())
	file, err := job.Parse([]byte(s.GetJobFile()), "job file")
	if err != nil {
		file.Checkpoint = job.Default().Checkpoint
	}
	for t := newest; t > 0 && len(steps) < file.Checkpoint.Keep; t-- {
		if every := file.Checkpoint.Every; t == newest || r.Sequence().CheckpointDue(every, t) && !r.Postpones(every, t) {
			steps = append(steps, t)
		}
	}
	if best := int(s.GetBest().GetStep()); best > 0 && !slices.Contains(steps, best) {
		steps = append(steps, best)
	}
	return steps
}

// recipeOf parses a run's recipe.
func recipeOf(run Run) (job.Recipe, error) {
	canonical, err := run.Recipe()
	if err == nil && len(canonical) == 0 {
		err = noRecipe(run)
	}
	if err != nil {
		return job.Recipe{}, err
	}
	recipe, err := job.ParseRecipe(canonical)
	if err != nil {
		return recipe, fmt.Errorf("%s: %w", platform.Quote(run.ID()), err)
	}
	return recipe, nil
}

func noRecipe(run Run) error {
	return fmt.Errorf("%s has neither a checkpoint nor the job file: name the folder of the run", platform.Quote(run.ID()))
}
