// Package card describes a model's preprocessing and postprocessing: how the image is prepared,
// what the classes are called, and how scores become probabilities and decisions, or values.
//
// Checkpoints and exports carry a card in their metadata, as JSON under the keys "input", "classes"
// and "output", and "calibration" and "cautions" if they have any. docs/reference/files.md describes them for other programs.
//
// Equal cards give equal text on every machine. All replicas must write the same checkpoint, so a
// change of that text needs a new version of the cluster's log.
package card

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/job"
)

// These are the card's keys in a file's metadata.
const (
	InputKey    = "input"
	ClassesKey  = "classes"
	OutputKey   = "output"
	CautionsKey = "cautions"
)

// Card says how to use a network. Copies share their slices: replace one, but do not change it.
type Card struct {
	Input   Input
	Outputs int      // the number of classes or targets
	Classes []string // a name for each output; nil if they are not known
	// Several is true for a multi-label model. Each output then has its own sigmoid.
	Several bool
	// Thresholds holds a multi-label model's decision threshold for each class, as a logit. It is nil
	// if no validation chose them: then all are 0, a probability of 0.5. A single-label model of two
	// classes may have them too, and then answers the class whose logit exceeds its threshold by more.
	Thresholds []float32
	// ChosenOn names the held-out images on which a calibration chose the Thresholds, if one did.
	ChosenOn Examples
	// Positive is the class that a model of two classes should find, or nil.
	Positive *int
	// WantedSensitivity is the sensitivity for which a calibration chose the Thresholds, or 0.
	WantedSensitivity float64
	// Scales is nil except for regression. Each output is then a standardised target, and Classes names them.
	Scales []target.Scale
	// Ranges has the range of each target in the training examples, or is nil. Checkpoints do not record it.
	Ranges []target.Range

	Calibration Calibration
	// Cautions are what a user of an export must know, because its run may be out of reach. Checkpoints have none.
	Cautions notice.List
}

// New returns the card of state t of a recipe. in is the recipe's input as models.InputOf resolves
// it, and mean and std are its data.InputMoments. classes may be nil. The caller adds what a recipe
// does not say: Thresholds, Scales, Input.Files, Input.Figure, and Input.Background unless the examples are photos.
func New(r job.Recipe, t int, in job.Input, classes []string, mean, std []float64) *Card {
	c := &Card{Input: trained(in, r.Data, mean, std), Outputs: r.Data.Classes, Classes: classes, Several: r.Data.Several()}
	c.Input.Views, c.Input.ScriptTransform = Views(r.Views(t)), r.ScriptTransform
	if class := slices.Index(classes, r.Positive); class >= 0 && r.Positive != "" {
		c.Positive = &class
	}
	return c
}

// WithoutStrayFigure returns the stored card of a model that was trained on d, without the step that redraws a
// digit unless d is a digit set. Releases 3 to 8 recorded that step for any centred shapes on black. c may be nil.
func (c *Card) WithoutStrayFigure(d job.Data) *Card {
	if c == nil || c.Input.Figure == (Figure{}) || d.IsDigitSet() {
		return c
	}
	whole := *c
	whole.Input.Figure = Figure{}
	return &whole
}

// Kind returns the kind of the model's targets.
func (c *Card) Kind() target.Kind { return target.Stored(c.Several, c.Scales) }

// Decoder returns what turns the network's scores into answers.
func (c *Card) Decoder() target.Decoder {
	return target.Decoder{Kind: c.Kind(), Temperature: c.Calibration.Temperature, Thresholds: c.Thresholds, Scales: c.Scales}
}

// After returns the card for outputs to which the thresholds and the temperature of d have been applied. d has
// c's own, or none.
func (c Card) After(d target.Decoder) *Card {
	if d.Shifts() != nil {
		c.Thresholds = make([]float32, c.Outputs)
	}
	if d.Temperature != 0 {
		c.Calibration.Temperature = 1
	}
	return &c
}

// IsCalibrated reports whether the card has a calibration, or a threshold for its positive class.
func (c *Card) IsCalibrated() bool {
	return !c.Calibration.IsZero() || c.Positive != nil && c.Thresholds != nil
}

// Fits returns an error if c does not describe a network with this input and number of outputs.
func (c *Card) Fits(channels, height, width, outputs int) error {
	in := c.Input
	if h, w := in.Size(); in.Channels != channels || h != height || w != width || c.Outputs != outputs {
		return advise(fmt.Errorf("it describes an input of %d×%d×%d and %d %s, but the network has %d×%d×%d and %d",
			in.Channels, h, w, c.Outputs, c.Kind().Noun(c.Outputs), channels, height, width, outputs))
	}
	return nil
}

// Write adds the card to a file's metadata. It refuses a card that Read would refuse.
func (c *Card) Write(meta map[string]string) error {
	if err := c.Check(); err != nil {
		return fmt.Errorf("describe the model: %w", err)
	}
	values := map[string]any{InputKey: described{c.Input.Steps(), c.Input}, OutputKey: c.output()}
	if c.Classes != nil {
		values[ClassesKey] = c.Classes
	}
	if !c.Calibration.IsZero() {
		values[CalibrationKey] = c.Calibration.json()
	}
	if c.Cautions != nil {
		values[CautionsKey] = c.Cautions
	}
	for key, v := range values {
		text, err := json.Marshal(v)
		if err != nil {
			return err
		}
		meta[key] = string(text)
	}
	return nil
}

// These limits bound the memory that a file's metadata can claim.
const (
	maxClasses      = 1 << 16
	maxInputText    = 1 << 14 // bytes
	maxCautionsText = 1 << 14 // bytes
	maxOutputText   = 1 << 22 // bytes; 64 for each class
)

// Read returns the card in a file's metadata, or nil if it has none. It refuses the incomplete card of an
// old export, which must pass migrate.Export first.
func Read(meta map[string]string) (*Card, error) {
	if _, ok := meta[InputKey]; !ok {
		return nil, nil
	}
	c, err := read(meta)
	if err != nil {
		return c, advise(err)
	}
	if decode(meta, CautionsKey, maxCautionsText, &c.Cautions) != nil { // another program may use the key
		c.Cautions = nil
	}
	c.Calibration, err = readCalibration(meta)
	if !c.Kind().Has(target.Probabilities) {
		c.Calibration.Temperature = 0 // see Calibration.json
	}
	return c, recalibrate(err)
}

func advise(err error) error {
	if err != nil {
		return fmt.Errorf("the model's metadata: %w: use the release that wrote the file, or export it again", err)
	}
	return nil
}

func read(meta map[string]string) (*Card, error) {
	var in described
	var out output
	if err := decode(meta, InputKey, maxInputText, &in); err != nil {
		return nil, err
	}
	if err := decode(meta, OutputKey, maxOutputText, &out); err != nil {
		return nil, err
	}
	c, err := out.card()
	if err != nil {
		return nil, err
	}
	c.Input = in.Input
	if text, ok := meta[ClassesKey]; ok {
		if c.Classes, err = readNames(text); err != nil {
			return nil, fmt.Errorf("%s: %w", ClassesKey, err)
		}
	}
	if steps := c.Input.Steps(); !slices.Equal(in.Steps, steps) {
		return nil, fmt.Errorf("%s has the steps %.200q, but describes %q", InputKey, strings.Join(in.Steps, " "), strings.Join(steps, " "))
	}
	return c, c.Check()
}

// decode reads the JSON of a key, if the metadata has it.
func decode(meta map[string]string, key string, limit int, into any) error {
	text, ok := meta[key]
	if !ok {
		return nil
	}
	if len(text) > limit {
		return fmt.Errorf("%s has %d bytes, want at most %d", key, len(text), limit)
	}
	err := json.Unmarshal([]byte(text), into)
	if wrong := new(json.UnmarshalTypeError); errors.As(err, &wrong) {
		return fmt.Errorf("%s has the unexpected value %.40q", strings.TrimSuffix(key+"."+wrong.Field, "."), wrong.Value)
	} else if err != nil {
		return fmt.Errorf("%s is not JSON (%w)", key, err)
	}
	return nil
}

// readNames reads the list name by name, so that it can stop at the limit.
func readNames(text string) (names []string, _ error) {
	errList := errors.New("want a JSON list of names")
	d := json.NewDecoder(strings.NewReader(text))
	if t, err := d.Token(); err != nil || t != json.Delim('[') || !json.Valid([]byte(text)) {
		return nil, errList
	}
	for d.More() {
		t, err := d.Token()
		name, ok := t.(string)
		if err != nil || !ok {
			return nil, errList
		}
		if names = append(names, name); len(names) > maxClasses {
			return nil, fmt.Errorf("more than %d names", maxClasses)
		}
	}
	return names, nil
}

// Check returns an error if the card contradicts itself or exceeds a limit.
func (c *Card) Check() error {
	if err := c.checkOutput(); err != nil {
		return err
	}
	return c.Input.check()
}
