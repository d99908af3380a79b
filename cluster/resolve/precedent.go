package resolve

import (
	"errors"
	"fmt"

	"convoy/data/core"
	"convoy/internal/jobfacts"
	"convoy/job"
	"convoy/models"
	"convoy/nn/zoo"
)

// A Precedent is a job that has been trained. Its facts let similar jobs be resolved without reading their
// images or their weights, for example to check advice before it is given.
type Precedent struct {
	// File is the resolved job. If it was parsed from the run's job file, it has no facts about the weights.
	File     job.File
	Manifest core.Manifest
	// Weights is model.weights as the user has typed it, or the address for which model.pretrained stands.
	Weights string
}

// errUnknownWeights is the error of a job whose weights would have to be read.
var errUnknownWeights = errors.New("nothing is known about the job's weights")

// Recipe resolves and checks another job on the precedent's data set. The result shows what a flag changes, but
// it is not the exact recipe of that job, which may store its images in another way.
func (p Precedent) Recipe(typed job.File) (_ job.Recipe, err error) {
	r, known := Start(typed), p.File.Facts()
	if known.FindsWeights && typed.Weights.From == p.Weights {
		r.Facts = known
		r.Facts.Plan, r.Facts.Network = nil, nil
	} else if r.Facts.Published, err = presumedConfig(typed); err != nil {
		return job.Recipe{}, err
	}
	r.Facts.Images, r.Facts.Symmetry, r.Facts.MirroredClasses = known.Images, known.Symmetry, known.MirroredClasses
	r.Facts.Splits = &job.OpenedSet{Source: p.File.Data, Data: p.Manifest.ForRecipe()}
	if typed.Teacher.From != "" { // no default depends on which teacher it is
		r.Facts.Teacher = &job.Teacher{From: typed.Teacher.From, Loaded: job.LoadedTeacher{Manifest: p.Manifest.Digest().String(), Bytes: 1}}
	}
	r.SetData(p.Manifest)
	err = r.Resolve()
	return r.Recipe, err
}

// presumedConfig stands in for the config.json of a model's pinned weights, which may not be downloaded yet.
// It returns nil for a job without weights.
func presumedConfig(f job.File) (*jobfacts.Published, error) {
	if f.Weights.From == "" {
		return nil, nil
	}
	if m, _ := zoo.Find(f.Model); m.Pretrained == (zoo.Pin{}) || m.Pretrained.Address() != f.Weights.From {
		return nil, errUnknownWeights
	}
	m, err := models.Lookup(f.Model)
	return &jobfacts.Published{Model: f.Model, Input: []string{fmt.Sprintf("input.resize=%dx%d", m.Input.H, m.Input.W), "input.fit=" + job.FitCrop}}, err
}
