package prepare

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/formats/corrections"
	"convoy/internal/job/outputs"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/target"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// An Expected is one of a script's own items, which a job must give its network unchanged.
type Expected struct {
	Name      string    `json:"name"` // of the example
	Split     string    `json:"split"`
	Shape     [3]int    `json:"shape"`     // channels, height and width
	Values    []byte    `json:"values"`    // little-endian float32, or none
	Tolerance float64   `json:"tolerance"` // the largest absolute difference of a value
	Label     []float64 `json:"label"`     // a class, the target of one logit, a row of 0 and 1, numbers, or none
}

// ReadExpected reads a file with an item on each line.
func ReadExpected(path string) (items []Expected, err error) {
	content, err := bounded.ReadFile(path, bounded.Large())
	if err != nil {
		return nil, err
	}
	lines := json.NewDecoder(bytes.NewReader(content))
	lines.DisallowUnknownFields()
	for {
		var e Expected
		switch err := lines.Decode(&e); {
		case errors.Is(err, io.EOF):
			return items, nil
		case err != nil:
			return nil, fmt.Errorf("item %d: %w", len(items), err)
		case len(e.Values) > 0 && len(e.Values) != 4*e.shape().Len():
			return nil, fmt.Errorf("item %d has %d bytes for %v values", len(items), len(e.Values), e.shape())
		}
		items = append(items, e)
	}
}

func (e Expected) shape() nn.Shape { return nn.Shape{C: e.Shape[0], H: e.Shape[1], W: e.Shape[2]} }

type expectedKey struct{}

// Expecting returns a context in which each job that is prepared is compared with the items. They belong to
// one request of a parent process, so neither the job nor the public options of package train have them.
func Expecting(ctx context.Context, items []Expected) context.Context {
	return context.WithValue(ctx, expectedKey{}, items)
}

// checkExpected prepares the expected examples as an evaluation does, and compares them with the items.
func (p *preparation) checkExpected(ctx context.Context) error {
	items, _ := ctx.Value(expectedKey{}).([]Expected)
	if len(items) == 0 {
		return nil
	}
	c, err := newItemCheck(ctx, p.Job)
	if err != nil {
		return err
	}
	for _, e := range items {
		if err := c.check(e); err != nil {
			return cmp.Or(p.Set.Err(), failure.Usage(err))
		}
	}
	return nil
}

// An itemCheck compares items with the examples of a job.
type itemCheck struct {
	Job
	inputs    *core.Preparation
	shape     nn.Shape
	targets   target.Table
	corrected corrections.Record
}

func newItemCheck(ctx context.Context, j Job) (*itemCheck, error) {
	in, err := models.InputOf(j.Recipe)
	if err != nil {
		return nil, err
	}
	height, width := in.Size(j.Recipe.Data)
	c := &itemCheck{Job: j, shape: nn.Shape{C: j.Recipe.Data.Channels, H: height, W: width}}
	if c.inputs, err = core.NewPreparation(j.Set.Manifest, in, job.Augment{}, 0); err != nil {
		return nil, err
	}
	if c.targets, err = core.TargetsOf(ctx, j.Set); err != nil {
		return nil, err
	}
	c.corrected, err = corrections.ParseRecord(j.Set.Corrected)
	return c, err
}

// check looks for the item in all splits, since it may have been held out. A file can be listed several
// times with other labels, so one example that matches is enough.
func (c *itemCheck) check(e Expected) (mismatch error) {
	if e.shape() != c.shape {
		return fmt.Errorf("%s has the shape %v in the script, but the network would get %v: %s", e.Name, e.shape(), c.shape, sameInput)
	}
	correction, corrected := c.corrected.Of(e.Name)
	if corrected {
		e.Label = nil
	}
	input, label := make([]float32, c.inputs.Len()), make([]int32, 1)
	for _, split := range []string{data.Train, data.Val, data.Test} {
		names, err := c.Set.Files(split)
		if err != nil {
			return err
		}
		for i, name := range names {
			if name != filepath.ToSlash(e.Name) {
				continue
			}
			c.inputs.Evaluate(c.Set.Split(split), []int{i}, input, label)
			if mismatch = cmp.Or(e.compareValues(input), c.compareLabel(e, int(label[0]))); mismatch == nil {
				return nil
			}
		}
	}
	if mismatch != nil || correction.Exclude || c.mayLeaveOut(e.Split) || core.IsUnscored(c.Set, filepath.ToSlash(e.Name)) {
		return mismatch
	}
	return fmt.Errorf("%s is not among the job's examples: leave out the settings that name other data", e.Name)
}

// mayLeaveOut reports whether the job's settings explain that an example of a split is missing.
func (c *itemCheck) mayLeaveOut(split string) bool {
	d := c.File.Data
	switch {
	case d.SkipBroken:
		return true
	case split == data.Val:
		return d.Validation == job.ValidationNone
	}
	return split == data.Test && d.TestSplit != ""
}

const sameInput = "leave out the settings that change the input, such as resize=, mean= and std=, or make the same change in the script's transforms"

// compareValues reports the largest difference, if that exceeds the tolerance.
func (e Expected) compareValues(input []float32) error {
	value := func(i int) float32 { return math.Float32frombits(binary.LittleEndian.Uint32(e.Values[4*i:])) }
	at, largest := -1, e.Tolerance
	for i := range len(e.Values) / 4 {
		if difference := math.Abs(float64(value(i) - input[i])); difference > largest || math.IsNaN(difference) {
			at, largest = i, difference
		}
	}
	if at < 0 {
		return nil
	}
	s := e.shape()
	return fmt.Errorf("%s has the value %v at [%d, %d, %d] in the script, but the network would get %v: %s",
		e.Name, value(at), at/s.W/s.H, at/s.W%s.H, at%s.W, input[at], sameInput)
}

func (c *itemCheck) compareLabel(e Expected, label int) error {
	const rounding = 1e-6 // the script may have float32
	trained := c.trainedTowards(label, len(e.Label))
	near := func(a, b float64) bool { return math.Abs(a-b) <= rounding*math.Abs(b) }
	if len(e.Label) == 0 || slices.EqualFunc(e.Label, trained, near) {
		return nil
	}
	return fmt.Errorf("%s has the label %v in the script, but the network would learn %v: number the labels like the outputs, and leave out settings that renumber them, such as classes= and positive=",
		e.Name, e.Label, trained)
}

// trainedTowards returns what the network learns for a stored label, in the form of a script's label of this length.
func (c *itemCheck) trainedTowards(label, length int) []float64 {
	value, kind := c.targets.Value(label), c.targets.Kind
	if !kind.Has(target.Classes) {
		return value.Numbers
	}
	row := make([]float64, c.Recipe.Data.Classes)
	for _, class := range value.Classes {
		row[class] = 1
	}
	if class, ok := outputs.SingleLogitClass(c.Recipe.Layers); ok {
		return row[class : class+1]
	}
	if length == 1 && kind.Has(target.Ranking) {
		return []float64{float64(label)}
	}
	return row
}
