// Package teacher computes the answers of a job's teacher for the job's own examples.
//
// A teacher travels as a blob that holds its model file, with the card and the calibration. Its
// answer is a pure function of that file and of a stored image. So workers divide its pass and
// share the results, as they do with the features of frozen layers.
//
// So a student is one ordinary job, whose recipe names that blob. Package compute gives the answers
// to a block, and nn/loss_taught.go has the loss.
//
// It is not a public package, and can change at any time.
package teacher

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"convoy/checkpoint/modelfile"
	"convoy/data/core"
	"convoy/data/prepare"
	"convoy/digest"
	"convoy/internal/formats/classnames"
	"convoy/internal/lists"
	"convoy/internal/target"
	"convoy/job"
	"convoy/job/card"
	"convoy/nn"
	"convoy/nn/onepass"
)

// A Teacher is a trained network that answers for the examples of one data set. It is immutable.
type Teacher struct {
	// Key is the digest of all that decides the answer for a stored image.
	Key digest.Sum

	net     onepass.Inference
	outputs int
	card    *card.Card
	files   *prepare.Files
	classes []int32 // the teacher's output for each class of the set
}

// Pack returns the blob of a safetensors export, and its description in a recipe.
func Pack(file []byte, net *nn.Net, views nn.Views) (*core.Blob, job.LoadedTeacher, error) {
	blob, err := core.NewBlob(file)
	if err != nil {
		return nil, job.LoadedTeacher{}, err
	}
	return blob, job.LoadedTeacher{Manifest: blob.Manifest().Digest().String(), Bytes: len(file), MMACs: views.Len()*net.MACs()/1e6 + 1}, nil
}

// Unpack reads the model in a blob from Pack.
func Unpack(blob *core.Blob, loaded job.LoadedTeacher) (*modelfile.Model, error) {
	var file []byte
	if err := blob.Read(1, loaded.Bytes, func(_, _ int, page []byte) { file = append(file, page...) }); err != nil {
		return nil, fmt.Errorf("the teacher's file: %w", err)
	}
	m, err := modelfile.Read(bytes.NewReader(file), int64(len(file)))
	if err == nil && (m.Card == nil || m.Card.Partial()) {
		err = errors.New("it does not say how to prepare an image")
	}
	if err != nil {
		return nil, fmt.Errorf("the teacher's file: %w", err)
	}
	return m, nil
}

// Open returns the teacher in a blob from Pack, for the examples of a set.
func Open(blob *core.Blob, loaded job.LoadedTeacher, set core.Manifest) (*Teacher, error) {
	m, err := Unpack(blob, loaded)
	if err != nil {
		return nil, err
	}
	t := &Teacher{card: m.Card, outputs: m.Net.Classes()}
	if t.classes, err = Match(m.Card, set); err != nil {
		return nil, err
	}
	if t.files, err = prepare.ForFiles(m.Card.Input, prepare.Options{}); err != nil {
		return nil, fmt.Errorf("the teacher: %w", err)
	}
	t.net = onepass.New(m.Net, m.Params, nn.Views(m.Card.Input.Views))
	if c := m.Card.Calibration; c.Summary != nil {
		if err := c.Fits(t.net.FeatureLen()); err != nil {
			return nil, fmt.Errorf("the teacher: %w", err)
		}
	}
	shape := []int{set.Channels, set.Height, set.Width}
	if set.HasPhotos() { // they have their own sizes, so students of any size share the answers
		shape = shape[:1]
	}
	t.Key = digest.Of(fmt.Appendf(nil, "teacher %s %v %v %d", loaded.Manifest, t.classes, shape, job.ArithmeticVersion))
	return t, nil
}

// Match returns the teacher's output for each class of a set, or says why it cannot teach that set. It
// may know more classes.
func Match(c *card.Card, set core.Manifest) ([]int32, error) {
	if err := set.Kind().Refuse(target.Probabilities, "a teacher"); err != nil {
		return nil, err
	}
	names := set.NamesOfClasses()
	known := core.Manifest{Classes: c.Outputs, ClassNames: c.Classes}.NamesOfClasses()
	switch {
	case set.Channels != 1 && set.Channels != 3:
		return nil, fmt.Errorf("data set %s has images of %d channels, and a teacher takes 1 or 3", set.Name, set.Channels)
	case c.Kind() != set.Kind():
		return nil, fmt.Errorf("the teacher is a %s model, but data set %s is %s data: train the teacher on this data set", c.Kind().Adjective(), set.Name, set.Kind().Adjective())
	}
	classes := classnames.List{Names: known}.Match(names)
	if i := slices.Index(classes, classnames.Unknown); i >= 0 {
		return nil, fmt.Errorf("the teacher does not know the class %.80q of data set %s, only %s: train the teacher on this data set", names[i], set.Name, lists.First(known, 10))
	}
	return classes, nil
}

// An Answer has the calibrated logit of each class of the set. Its last value is 1 if the teacher
// finds the image unfamiliar, and 0 otherwise.
type Answer []float32

// Scores returns the logits.
func (a Answer) Scores() []float32 { return a[:len(a)-1] }

// Unfamiliar reports whether the image is probably of none of the classes.
func (a Answer) Unfamiliar() bool { return a[len(a)-1] != 0 }

// answer returns the Answer for an image with these outputs and features.
func (t *Teacher) answer(outputs, features []float32) Answer {
	c, a := t.card.Calibration, make(Answer, len(t.classes)+1)
	for class, output := range t.classes {
		a[class] = outputs[output] / float32(cmp.Or(c.Temperature, 1))
	}
	if c.Summary != nil && !(c.Summary.Distance(features) <= c.MaxDistance) {
		a[len(t.classes)] = 1
	}
	if slices.ContainsFunc(a, func(v float32) bool { return math.IsNaN(float64(v)) || math.IsInf(float64(v), 0) }) {
		clear(a) // one such image must not end the job
		a[len(t.classes)] = 1
	}
	return a
}
