package source

import (
	"cmp"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/data"
	"convoy/internal/cli"
	"convoy/internal/cli/remote"
	"convoy/internal/jobs/resolve"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/weights"
)

// ReadSweepFile reads a sweep's file from disk and applies overrides.
func ReadSweepFile(path string, overrides []string) (job.Sweep, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return job.Sweep{}, failure.Usagef("sweep file: %w: name a YAML file such as examples/sweep.yaml", err)
	}
	s, err := job.ParseSweep(source, path, overrides...)
	return s, failure.Usage(err)
}

// Sweep is a sweep whose trials can all be trained. Their files are complete.
type Sweep struct {
	job.Sweep
	Jobs []Job
}

func (s Sweep) Submission(requestID, owner string) client.SweepSubmission {
	all := client.SweepSubmission{RequestID: requestID, Owner: owner, Sweep: s.Sweep}
	for _, j := range s.Jobs {
		all.Data, all.Start = append(all.Data, j.Upload()), append(all.Start, j.Start)
	}
	return all
}

// OpenSweep is openWithWeights for each trial.
func OpenSweep(c *cobra.Command, r *remote.Flags, s job.Sweep) (Sweep, error) {
	opened := Sweep{Sweep: s}
	for i, t := range s.Trials { // before the data sets, which can take minutes
		if _, err := resolve.Model(t.File); err != nil {
			return opened, failure.Usage(s.InTrial(i, err))
		}
	}
	o := trialOpener{remote: r, data: map[dataKey]Job{}, weights: map[string]*weights.Source{}, sets: map[string]*data.Set{}}
	for i, t := range s.Trials {
		j, err := o.open(c, t.File)
		if err = cmp.Or(err, c.Context().Err()); err != nil {
			return opened, unread(c.Context(), s.InTrial(i, err))
		}
		opened.Trials[i].File, opened.Jobs = j.File, append(opened.Jobs, j)
	}
	return opened, cli.PrintNotes(c.ErrOrStderr(), o.notes)
}

// trialOpener reads and holds only once what several trials share.
type trialOpener struct {
	remote  *remote.Flags
	data    map[dataKey]Job            // the first trial with these settings
	weights map[string]*weights.Source // by model.weights
	sets    map[string]*data.Set       // data and loaded weights, by the digest of their manifest
	notes   []string
}

// dataKey has the settings on which openData depends.
type dataKey struct {
	name, dir, testSplit string
	height, width        int
}

func DataKeyOf(f job.File) dataKey {
	return dataKey{f.Data.Name, f.Data.Dir, f.Data.TestSplit, f.Input.Height, f.Input.Width}
}

func (o *trialOpener) open(c *cobra.Command, f job.File) (Job, error) {
	source, err := o.source(c, &f)
	if err != nil {
		return Job{}, failure.Usage(f.Errorf("model.weights", "%w", err))
	}
	key := DataKeyOf(f)
	first, ok := o.data[key]
	if !ok {
		if err := OfferData(c, &f); err != nil {
			return Job{}, err
		}
		if first, err = OpenJob(c.Context(), f); err != nil {
			return Job{}, err
		}
		first.Set = o.shared(first.Recipe.Data.Manifest, first.Set)
		o.data[key] = first
	}
	f.Data.Name, f.Data.Dir = first.File.Data.Name, first.File.Data.Dir
	j, err := weights.Load(f, first.Set, source)
	if err != nil {
		return Job{}, failure.Usage(err)
	}
	for _, text := range slices.Concat(first.Set.Notes, j.Notes, j.File.Warnings(0)) {
		if !slices.Contains(o.notes, text) {
			o.notes = append(o.notes, text)
		}
	}
	return Job{j.File, first.Set, j.Recipe, o.shared(j.Recipe.Stored().Manifest, j.Start)}, nil
}

func (o *trialOpener) shared(manifest string, set *data.Set) *data.Set {
	o.sets[manifest] = cmp.Or(o.sets[manifest], set)
	return o.sets[manifest]
}

// source opens model.weights, and stores their full path in f. It returns nil if f has none.
func (o *trialOpener) source(c *cobra.Command, f *job.File) (s *weights.Source, err error) {
	from := f.Weights.From
	if from == "" {
		return nil, nil
	}
	path, missing := findPath(f, from, "model.weights")
	switch f.Weights.From = cmp.Or(path, from); {
	case o.weights[from] != nil:
	case missing == nil:
		o.weights[from], err = weights.Open(path)
	default:
		o.weights[from], err = weightsOfJob(c, o.remote, from, missing)
	}
	return o.weights[from], err
}
