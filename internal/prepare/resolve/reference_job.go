package resolve

import (
	"errors"
	"fmt"

	"convoy/internal/data/core"
	"convoy/internal/jobfacts"
	"convoy/job"
	"convoy/models"
)

// A ReferenceJob is a job that has already been trained. Its facts let similar jobs be resolved without reading
// their images or weights, for example to validate suggested flags before they are shown to the user.
type ReferenceJob struct {
	// ResolvedFile is the resolved job. If it was parsed from a run's job file, it has no facts about the weights.
	ResolvedFile job.File
	Manifest     core.Manifest
	// WeightsSource is the key model.weights as the user wrote it, or the address that model.pretrained refers to.
	WeightsSource string
}

// errPretrainedWeightsNotRead means that a job cannot be resolved without reading its pretrained weights.
var errPretrainedWeightsNotRead = errors.New("nothing is known about the job's weights")

// OnSameData returns a job file that was just parsed, with the default model and weights for the trained job's data set.
func (p ReferenceJob) OnSameData(userFile job.File) (job.File, error) {
	f, _, err := job.Resolve(userFile, job.Facts{SetKind: p.ResolvedFile.Facts().SetKind})
	return f, err
}

// ResolveSimilarJob resolves and checks another job on the trained job's dataset. The result shows what a flag changes. It
// is not the exact recipe of the other job, which might store its images differently.
func (p ReferenceJob) ResolveSimilarJob(userFile job.File) (_ job.Recipe, err error) {
	r, known := NewResolution(userFile), p.ResolvedFile.Facts()
	if known.FindsWeights && userFile.Weights.From == p.WeightsSource {
		r.Facts = known
		r.Facts.Plan, r.Facts.Network = nil, nil
	} else if r.Facts.Published, err = presumedPretrainedConfig(userFile); err != nil {
		return job.Recipe{}, err
	}
	r.Facts.Images, r.Facts.Symmetry, r.Facts.MirroredClasses = known.Images, known.Symmetry, known.MirroredClasses
	r.Facts.Splits = &job.OpenedSet{Source: p.ResolvedFile.Data, Data: p.Manifest.ForRecipe()}
	if userFile.Teacher.From != "" { // no default depends on which teacher the job has, so a placeholder is enough
		r.Facts.Teacher = &job.Teacher{From: userFile.Teacher.From, Loaded: job.LoadedTeacher{Manifest: p.Manifest.Digest().String(), Bytes: 1}}
	}
	r.SetData(p.Manifest)
	err = r.Resolve()
	return r.Recipe, err
}

// presumedPretrainedConfig returns a substitute for the config.json of a model's built-in pretrained weights,
// which may not have been downloaded yet. It returns nil for a job without pretrained weights.
func presumedPretrainedConfig(f job.File) (*jobfacts.Published, error) {
	if f.Weights.From == "" {
		return nil, nil
	}
	if f.Weights.From != PinOf(f.Model) {
		return nil, errPretrainedWeightsNotRead
	}
	m, err := models.Lookup(f.Model)
	return &jobfacts.Published{Model: f.Model, Input: []string{fmt.Sprintf("input.resize=%dx%d", m.Input.H, m.Input.W), "input.fit=" + job.FitCrop}}, err
}
