package main

import (
	"cmp"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/data"
	"convoy/internal/cli"
	"convoy/internal/jobs/resolve"
	"convoy/job"
	"convoy/weights"
)

// readSweepFile reads a sweep's file from disk and applies overrides.
func readSweepFile(path string, overrides []string) (job.Sweep, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return job.Sweep{}, cli.Usagef("sweep file: %w: name a YAML file such as examples/sweep.yaml", err)
	}
	s, err := job.ParseSweep(source, path, overrides...)
	return s, cli.Usage(err)
}

// resolvedSweep is a sweep whose trials can all be trained. Their files are complete.
type resolvedSweep struct {
	job.Sweep
	jobs []resolved
}

func (s resolvedSweep) submission(requestID, owner string) client.SweepSubmission {
	all := client.SweepSubmission{RequestID: requestID, Owner: owner, Sweep: s.Sweep}
	for _, j := range s.jobs {
		all.Data, all.Start = append(all.Data, j.upload()), append(all.Start, j.start)
	}
	return all
}

// openSweep is openWithWeights for each trial.
func (r *remote) openSweep(c *cobra.Command, s job.Sweep) (resolvedSweep, error) {
	opened := resolvedSweep{Sweep: s}
	for i, t := range s.Trials { // before the data sets, which can take minutes
		if _, err := resolve.Model(t.File); err != nil {
			return opened, cli.Usage(s.InTrial(i, err))
		}
	}
	o := trialOpener{remote: r, data: map[dataKey]resolved{}, weights: map[string]*weights.Source{}, sets: map[string]*data.Set{}}
	for i, t := range s.Trials {
		j, err := o.open(c, t.File)
		if err = cmp.Or(err, c.Context().Err()); err != nil {
			return opened, unread(c.Context(), s.InTrial(i, err))
		}
		opened.Trials[i].File, opened.jobs = j.file, append(opened.jobs, j)
	}
	return opened, printNotes(c.ErrOrStderr(), o.notes)
}

// trialOpener reads and holds only once what several trials share.
type trialOpener struct {
	remote  *remote
	data    map[dataKey]resolved       // the first trial with these settings
	weights map[string]*weights.Source // by model.weights
	sets    map[string]*data.Set       // data and loaded weights, by the digest of their manifest
	notes   []string
}

// dataKey has the settings on which openData depends.
type dataKey struct {
	name, dir, testSplit string
	height, width        int
}

func dataKeyOf(f job.File) dataKey {
	return dataKey{f.Data.Name, f.Data.Dir, f.Data.TestSplit, f.Input.Height, f.Input.Width}
}

func (o *trialOpener) open(c *cobra.Command, f job.File) (resolved, error) {
	source, err := o.source(c, &f)
	if err != nil {
		return resolved{}, cli.Usage(f.Errorf("model.weights", "%w", err))
	}
	key := dataKeyOf(f)
	first, ok := o.data[key]
	if !ok {
		if err := offerData(c, &f); err != nil {
			return resolved{}, err
		}
		if first, err = openJob(c.Context(), f); err != nil {
			return resolved{}, err
		}
		first.set = o.shared(first.recipe.Data.Manifest, first.set)
		o.data[key] = first
	}
	f.Data.Name, f.Data.Dir = first.file.Data.Name, first.file.Data.Dir
	j, err := weights.Load(f, first.set, source)
	if err != nil {
		return resolved{}, cli.Usage(err)
	}
	for _, text := range slices.Concat(first.set.Notes, j.Notes, j.File.Warnings(0)) {
		if !slices.Contains(o.notes, text) {
			o.notes = append(o.notes, text)
		}
	}
	return resolved{j.File, first.set, j.Recipe, o.shared(j.Recipe.Stored().Manifest, j.Start)}, nil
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
		o.weights[from], err = o.remote.weightsOfJob(c, from, missing)
	}
	return o.weights[from], err
}
