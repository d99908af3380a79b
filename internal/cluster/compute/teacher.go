package compute

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/data/preprocess"
	"convoy/internal/formats/classnames"
	"convoy/internal/job/card"
	"convoy/internal/lists"
	"convoy/internal/modelfile"
	"convoy/internal/target"
	"convoy/job"
	"convoy/nn"
)

// This file computes the logits of a teacher network for knowledge distillation.
//
// A teacher's model file, which includes its model card and calibration, is stored and transferred as a blob,
// in the same way as a dataset. The teacher's logits are a pure function of that file and of a stored image.
// So the workers divide the training examples among themselves and exchange the logits, as they do with the
// features of frozen layers.
//
// Training a student is therefore an ordinary job whose recipe names the teacher's blob. Package compute
// attaches the logits to each batch, and package nn has the distillation loss.
//
// Start reading at OpenTeacher in teacher.go, and at TeacherRunner.ComputeLogits in teacher_pass.go. The package is not
// public, and can change at any time. It is tested through the training of students:
//
//	go test ./train -run 'Student|Teacher'

// A Teacher is a trained network that provides soft targets for the examples of one dataset. It is immutable.
type Teacher struct {
	// LogitCacheKey is the hash of everything that determines the teacher's logits for a stored image.
	LogitCacheKey digest.Sum

	net           nn.OnePass
	numOutputs    int
	modelCard     *card.Card
	preprocessing *preprocess.Files
	// outputIndexByClass holds, for each class of the dataset, the index of the
	// teacher network's output for that class.
	outputIndexByClass []int32
}

// PackTeacherBlob wraps a teacher's safetensors file in a blob, so that the cluster can store and transfer it. It also
// returns the reference to that blob that goes into the student's recipe.
func PackTeacherBlob(file []byte, net *nn.Net, views nn.Views) (*core.Blob, job.LoadedTeacher, error) {
	blob, err := core.NewBlob(file)
	if err != nil {
		return nil, job.LoadedTeacher{}, err
	}
	return blob, job.LoadedTeacher{Manifest: blob.Manifest().Digest().String(), Bytes: len(file), MMACs: views.Len()*net.MACs()/1e6 + 1}, nil
}

// UnpackTeacherBlob reads the teacher's model from a blob that [PackTeacherBlob] has created. It
// returns an error if the model card does not specify the preprocessing.
func UnpackTeacherBlob(blob *core.Blob, loaded job.LoadedTeacher) (*modelfile.Model, error) {
	var file []byte
	if err := blob.Read(1, loaded.Bytes, func(_, _ int, page []byte) { file = append(file, page...) }); err != nil {
		return nil, fmt.Errorf("the teacher's file: %w", err)
	}
	m, err := modelfile.Read(bytes.NewReader(file), int64(len(file)))
	if err == nil && m.Card == nil {
		err = errors.New("it does not say how to prepare an image")
	}
	if err != nil {
		return nil, fmt.Errorf("the teacher's file: %w", err)
	}
	return m, nil
}

// OpenTeacher loads the teacher network from a blob that [PackTeacherBlob] has created, and maps
// its outputs to the classes of the dataset with the given manifest. device and note are those of nn.Net.On.
func OpenTeacher(blob *core.Blob, loaded job.LoadedTeacher, manifest core.Manifest, device nn.Device, note func(message string)) (*Teacher, error) {
	m, err := UnpackTeacherBlob(blob, loaded)
	if err != nil {
		return nil, err
	}
	t := &Teacher{modelCard: m.Card, numOutputs: m.Net.Classes()}
	if t.outputIndexByClass, err = MatchClassesToOutputs(m.Card, manifest); err != nil {
		return nil, err
	}
	if t.preprocessing, err = preprocess.ForFiles(m.Card.Input, preprocess.Options{}); err != nil {
		return nil, fmt.Errorf("the teacher: %w", err)
	}
	t.net = nn.NewOnePass(m.Net.On(device, func(message string) { note("the teacher: " + message) }), m.Params, nn.Views(m.Card.Input.Views))
	if c := m.Card.Calibration; c.Summary != nil {
		if err := c.Fits(t.net.FeatureLen()); err != nil {
			return nil, fmt.Errorf("the teacher: %w", err)
		}
	}
	shape := []int{manifest.Channels, manifest.Height, manifest.Width}
	if manifest.HasPhotos() { // photos keep their own sizes, so students with any input size can share the logits
		shape = shape[:1]
	}
	t.LogitCacheKey = digest.Of(fmt.Appendf(nil, "teacher %s %v %v %d", loaded.Manifest, t.outputIndexByClass, shape, job.ArithmeticVersion))
	return t, nil
}

// MatchClassesToOutputs returns, for each class of a dataset, the index of the teacher's output with the same class name. It
// returns an error if the teacher cannot teach this dataset. The teacher may know additional classes.
func MatchClassesToOutputs(c *card.Card, manifest core.Manifest) ([]int32, error) {
	if err := manifest.Kind().Refuse(target.Probabilities, "a teacher"); err != nil {
		return nil, err
	}
	names := manifest.NamesOfClasses()
	known := core.Manifest{Classes: c.Outputs, ClassNames: c.Classes}.NamesOfClasses()
	switch {
	case manifest.Channels != 1 && manifest.Channels != 3:
		return nil, fmt.Errorf("data set %s has images of %d channels, and a teacher takes 1 or 3", manifest.Name, manifest.Channels)
	case c.Kind() != manifest.Kind():
		return nil, fmt.Errorf("the teacher is a %s model, but data set %s is %s data: train the teacher on this data set", c.Kind().Adjective(), manifest.Name, manifest.Kind().Adjective())
	}
	classes := classnames.List{Names: known}.Match(names)
	if i := slices.Index(classes, classnames.Unknown); i >= 0 {
		return nil, fmt.Errorf("the teacher does not know the class %.80q of data set %s, only %s: train the teacher on this data set", names[i], manifest.Name, lists.First(known, 10))
	}
	return classes, nil
}

// LogitsWithOODFlag holds the teacher's temperature-scaled logit for each class of the dataset, followed by
// one flag. The flag is 1 if the teacher finds the image out of distribution, and 0 otherwise.
type LogitsWithOODFlag []float32

// ClassLogits returns the logit of each class, without the trailing out-of-distribution flag.
func (l LogitsWithOODFlag) ClassLogits() []float32 { return l[:len(l)-1] }

// IsOutOfDistribution reports whether the image probably belongs to none of the teacher's classes.
func (l LogitsWithOODFlag) IsOutOfDistribution() bool { return l[len(l)-1] != 0 }

// calibratedLogits selects the teacher's outputs for the dataset's classes, and divides them by the
// calibration temperature. It flags the image as out of distribution if its embedding (features) is too far
// from the calibration data, or if a logit is not finite.
func (t *Teacher) calibratedLogits(outputs, features []float32) LogitsWithOODFlag {
	c, a := t.modelCard.Calibration, make(LogitsWithOODFlag, len(t.outputIndexByClass)+1)
	for class, output := range t.outputIndexByClass {
		a[class] = outputs[output] / float32(cmp.Or(c.Temperature, 1))
	}
	if c.Summary != nil && !(c.Summary.Distance(features) <= c.MaxDistance) {
		a[len(t.outputIndexByClass)] = 1
	}
	if slices.ContainsFunc(a, func(v float32) bool { return math.IsNaN(float64(v)) || math.IsInf(float64(v), 0) }) {
		clear(a) // a single image with non-finite logits must not end the job
		a[len(t.outputIndexByClass)] = 1
	}
	return a
}
