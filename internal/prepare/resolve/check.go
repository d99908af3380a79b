package resolve

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/data/core"
	"convoy/internal/jobfacts"
	"convoy/internal/zoo"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// This file checks that a job can be trained. The errors begin with the position in the job file.

// checkStoredDataset returns an error unless the stored dataset fits into memory, and has the validation split
// and the folds that the job asks for. It also rejects a job whose model the client should have chosen.
func checkStoredDataset(f job.File, m core.Manifest, d job.Data) error {
	if err := m.TooLarge(f.Data.Window, core.MaxResidentBytes); err != nil {
		return f.Errorf("data", "data set %q: %w", f.Data.Name, err)
	}
	if f.Model == jobfacts.AutoModel {
		return f.Errorf("model.name", "only a client that has the images chooses the network for model auto: submit the job with `coordinator job submit`, or call train.Prepare in Go; to train from scratch, name a network and set `pretrained: false` in the group model")
	}
	if f.Model == "" {
		return f.Errorf("model.weights", "the job names no model, and only a client reads it from model.weights: submit the job with `coordinator job submit`")
	}
	v := f.Data.Validation
	shareDiffers := v > 0 && v != d.ValShare
	hasUnwantedSplit := v == job.ValidationNone && m.Val > 0
	if shareDiffers || hasUnwantedSplit {
		return f.Errorf("data.validation", "data set %q is stored with other splits than data.validation %v: submit the job with `coordinator job submit`, which divides it", m.Name, v)
	}
	if f.Data.Folds != m.Folds || m.Folds > 0 && m.FoldOf == nil {
		return f.Errorf("data.folds", "data set %q is stored with other folds than data.folds %d: submit the job with `coordinator job submit`, which divides it", m.Name, f.Data.Folds)
	}
	return nil
}

// checkJobSettings checks the settings of job f, whose recipe is r, against each other and against
// the dataset.
func checkJobSettings(f job.File, r job.Recipe) error {
	if err := cmp.Or(f.Fits(r.Data), f.CheckSelection(r.Data), r.Check()); err != nil {
		return err
	}
	if err := optim.Check(r.Optimizer); err != nil {
		return f.Errorf("optimizer.type", "%w", err)
	}
	return nil
}

// networkErrorWithKeyPosition prefixes an error from building the network with the position of the
// responsible key in the job file. It returns nil if err is nil.
func networkErrorWithKeyPosition(f job.File, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, models.ErrStage):
		return f.Errorf("stages", "%w", err)
	}
	return f.Errorf(f.ModelKey(), "%w", err)
}

// checkBatchAndPreprocessing returns an error if the batch size is impossibly large, or if the dataset's
// images cannot be preprocessed for the network.
func checkBatchAndPreprocessing(f job.File, r job.Recipe, net *nn.Net, m core.Manifest) error {
	if limit := maxBatchSizeWithoutOverflow(net); r.Batch > limit {
		return f.Errorf("batch", "batch %d: no machine has the memory for that many examples of this network: take a far smaller batch, the limit is %d", r.Batch, limit)
	}
	input, err := models.InputOf(r)
	if err == nil {
		_, err = core.NewPreparation(m, input, r.Augment, r.Seed)
	}
	if err != nil {
		return f.Errorf("input.normalize", "%w", err)
	}
	return nil
}

// maxBatchSizeWithoutOverflow returns the largest batch size for which estimates of the job's memory cannot
// overflow an int64.
func maxBatchSizeWithoutOverflow(net *nn.Net) int {
	values := net.Input().Len()
	for _, l := range net.Layers() {
		values += l.Out.Len()
	}
	return 1 << 54 / values
}

// LookupModel checks that the model named in job file f exists, and returns it. It needs no dataset, so call it
// before reading a dataset, which can take minutes.
func LookupModel(f job.File) (models.Model, error) {
	if f.Model == jobfacts.AutoModel {
		return models.Model{}, f.Errorf("model.name", "model auto is chosen only when a job is trained or submitted: name a network, such as the one that `coordinator train FOLDER --dry-run` shows")
	}
	if f.Model == jobfacts.FastNetwork {
		return models.Model{}, f.Errorf("model.name", "the network fast is built for an effort: leave out the model, and add `--effort 1 --pretrained=false`")
	}
	m, err := models.Of(f.Recipe(job.Data{}))
	if base, _, _ := strings.Cut(f.Model, "/"); err != nil && f.Model != job.Listed && !slices.Contains(models.Names(), base) {
		err = fmt.Errorf("%w; the model %s chooses one for your images", err, jobfacts.AutoModel)
	}
	if err != nil {
		return m, f.Errorf(f.ModelKey(), "%w", err)
	}
	return m, nil
}

// StartsWithWhitening reports whether the network starts with a whitening layer, whose weights are computed from the
// training images.
func StartsWithWhitening(net *nn.Net) bool { return net.Layers()[0].Type == "whiten" }

// PinOf returns the address of the published weights of a named model, or "".
func PinOf(name string) string {
	if m, ok := zoo.Find(name); ok && m.Pretrained != (zoo.Pin{}) {
		return m.Pretrained.Address()
	}
	return ""
}

// MissingPinnedWeights returns the error for a job that starts from its model's pinned weights, where those
// cannot be downloaded.
func MissingPinnedWeights(f job.File) error {
	return f.Errorf("model.name", "the job came without the pretrained weights of %s, which only a client downloads: submit the job with `coordinator job submit`, "+
		"or call train.Prepare in Go; to train from scratch, set `pretrained: false` in the group model", f.Model)
}

// ErrOtherWeights says that a job has changed since its weights were loaded.
var ErrOtherWeights = errors.New("model.loaded belongs to other weights, data, inputs or layers")

// CheckWeightsLoaded checks that the client has loaded the pretrained weights, the teacher and the whitening kernels that
// a resolved job needs. A coordinator cannot load them, because it never reads paths that clients name.
func CheckWeightsLoaded(f job.File, r job.Recipe) error {
	const remedy = "submit the job with `coordinator job submit`, or call weights.Load in Go"
	switch {
	case f.Weights.Loaded != job.Loaded{} && f.Weights.Loaded.For != r.LoadedFor():
		return f.Errorf("model.loaded", "%w: %s", ErrOtherWeights, remedy)
	case f.Teacher.From != "" && !r.Taught():
		return f.Errorf("teacher.from", "the job came without its teacher, which the client must read: submit the job with `coordinator job submit`")
	case r.Stored() != job.Start{}:
		return nil
	case f.Weights.From != "" && f.Weights.From == PinOf(f.Model):
		return MissingPinnedWeights(f)
	case f.Weights.From != "":
		return f.Errorf("model.weights", "the job came without the values of model.weights, which the client must read: %s", remedy)
	}
	net, err := models.ForRecipe(r)
	if err == nil && StartsWithWhitening(net) {
		return f.Errorf(f.ModelKey(), "the job came without the kernels of its whitening layer, which the client must compute: %s", remedy)
	}
	return err
}
