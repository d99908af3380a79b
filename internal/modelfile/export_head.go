package modelfile

import (
	"bufio"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/job/card"
	"convoy/internal/job/outputs"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/nn"
)

// Other programs read a network's outputs by the usual rules: the greatest one wins, a label counts above a
// probability of 0.5, and a number is in the user's units. So an export folds a model's thresholds, temperature
// and target scales into its last layer, the head.
//
// The card in such a file describes the folded network, whose thresholds are 0.5. A program that obeys the card
// therefore applies nothing twice. Convoy reads the model back exactly, with the help of these keys:
const (
	unfoldedOutputKey      = "unfolded_output"      // the model's own value of card.OutputKey
	unfoldedTemperatureKey = "unfolded_temperature" // its temperature, if the head includes that
	// roundingKey has, for each of the head's values, the checkpoint's bits minus those that the reverse conversion
	// gives, as varints in base64. More tensors would do that too, but load_state_dict refuses unknown ones.
	roundingKey = "head_rounding"
)

// maxRounded is the largest head whose roundingKey fits into a file's header, in values.
const maxRounded = 1 << 22

// ErrUnfoldable is wrapped by the error for a network whose head cannot include its thresholds.
var ErrUnfoldable = errors.New("the weights cannot include the model's decision threshold")

// WithDecoderInHead returns the model whose outputs include its thresholds, temperature and target scales.
// A temperature changes no answer, so it is left out if the head cannot include it.
func (m *Export) WithDecoderInHead() (*Export, error) {
	folded, _, err := m.fold(m.Card.Decoder())
	return folded, err
}

// ForPyTorch is WithDecoderInHead for a safetensors file. It also returns the file's metadata, with which
// ReadTensors restores m. Unless withDecision is true, it folds only the target scales.
func (m *Export) ForPyTorch(withDecision bool) (_ *Export, meta map[string]string, err error) {
	d := m.Card.Decoder()
	if !withDecision {
		d = target.Decoder{Scales: d.Scales}
	}
	if h, err := outputs.FindHead(m.Layers, m.Net); err != nil || h.Weights.Len > maxRounded || d.Temperature == 1 {
		d.Temperature = 0 // it stays in the metadata
	}
	folded, h, err := m.fold(d)
	if err == nil {
		meta, err = m.MetaAs(folded.Card)
	}
	if err != nil || folded == m {
		return folded, meta, err
	}
	restored := slices.Clone(folded.Params)
	h.ConvertTargetScales(restored, outputs.IdentityScales(h.Bias.Len), m.headScales(d))
	var rounding []byte
	for i := range placesOf(h, d) {
		rounding = binary.AppendVarint(rounding, int64(math.Float32bits(m.Params[i]))-int64(math.Float32bits(restored[i])))
	}
	meta[roundingKey] = base64.StdEncoding.EncodeToString(rounding)
	return folded, meta, nil
}

// fold returns a copy of m whose head applies d, and that head. It returns m itself if d changes nothing.
func (m *Export) fold(d target.Decoder) (*Export, outputs.Head, error) {
	h, err := outputs.FindHead(m.Layers, m.Net)
	switch standardises, shifts := target.Standardises(d.Scales), d.Shifts() != nil; {
	case err != nil && standardises:
		return nil, h, fmt.Errorf("the weights cannot make this network answer in the targets' units, because %w: export it as ONNX", err)
	case err != nil && shifts:
		return nil, h, fmt.Errorf("%w, because %v: export it as ONNX, or copy it for Convoy and its Go package with `coordinator job model`", ErrUnfoldable, err)
	case err != nil, !standardises && !shifts && d.Temperature == 0:
		return m, h, nil
	}
	folded := *m
	folded.Params, folded.Card = slices.Clone(m.Params), m.Card.After(d)
	h.ConvertTargetScales(folded.Params, m.headScales(d), outputs.IdentityScales(h.Bias.Len))
	return &folded, h, nil
}

// headScales returns what d does to each output of the head: it multiplies by Std, and adds Mean.
func (m *Export) headScales(d target.Decoder) (scales []target.Scale) {
	if d.Scales != nil {
		return d.Scales
	}
	shifts, gain := make([]float32, m.Net.Classes()), 1.0
	copy(shifts, d.Shifts())
	if class, single := outputs.SingleLogitOf(m.Layers); single {
		shifts = []float32{shifts[class] - shifts[1-class]}
	}
	if d.Temperature != 0 {
		gain /= float64(d.Temperature)
	}
	for _, shift := range shifts {
		scales = append(scales, target.Scale{Mean: -gain * float64(shift), Std: gain})
	}
	return scales
}

// MetaAs returns the metadata of a file whose outputs the card shown describes. That is the result of
// m.Card.After, or m.Card itself.
func (m *Export) MetaAs(shown *card.Card) (map[string]string, error) {
	meta, err := m.Meta()
	if err != nil {
		return nil, err
	}
	own := meta[card.OutputKey]
	if err := shown.Write(meta); err != nil {
		return nil, err
	}
	if meta[card.OutputKey] != own {
		meta[unfoldedOutputKey], meta[weightsKey] = own, weightsDigest(m.Params, own)
	}
	if t := m.Card.Calibration.Temperature; t != shown.Calibration.Temperature {
		meta[unfoldedTemperatureKey] = fmt.Sprint(float32(t))
	}
	return meta, nil
}

// unfoldedCard undoes MetaAs. It returns nil if the metadata has no card.
func unfoldedCard(meta map[string]string) (*card.Card, error) {
	if own, folded := meta[unfoldedOutputKey]; folded {
		meta = maps.Clone(meta)
		meta[card.OutputKey] = own
	}
	c, err := card.Read(meta)
	text, folded := meta[unfoldedTemperatureKey]
	if c == nil || err != nil || !folded {
		return c, err
	}
	parsed, err := strconv.ParseFloat(text, 32)
	t := measure.Temperature(parsed)
	if inRange := t >= measure.MinTemperature && t <= measure.MaxTemperature; err != nil || !inRange {
		return nil, fmt.Errorf("%s in its metadata is %.40q, which is not a temperature: export it again", unfoldedTemperatureKey, text)
	}
	c.Calibration.Temperature = t
	return c, nil
}

// HasFoldedDecision reports whether the weights in a safetensors export include thresholds or a temperature.
func HasFoldedDecision(meta map[string]string) bool {
	return meta[unfoldedOutputKey] != "" || meta[unfoldedTemperatureKey] != ""
}

// unfoldHead undoes ForPyTorch.
func (m *Export) unfoldHead(meta map[string]string) error {
	d := m.Card.Decoder()
	if !HasFoldedDecision(meta) && !target.Standardises(d.Scales) {
		return nil
	}
	if meta[unfoldedTemperatureKey] == "" {
		d.Temperature = 0
	}
	h, err := outputs.FindHead(m.Layers, m.Net)
	if err != nil {
		return err
	}
	h.ConvertTargetScales(m.Params, outputs.IdentityScales(h.Bias.Len), m.headScales(d))
	rounding := bufio.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(meta[roundingKey])))
	for i := range placesOf(h, d) {
		difference, err := binary.ReadVarint(rounding)
		if err != nil {
			return fmt.Errorf("%s in its metadata: %w", roundingKey, err)
		}
		m.Params[i] = math.Float32frombits(math.Float32bits(m.Params[i]) + uint32(difference))
	}
	return nil
}

// placesOf yields the index of each parameter of a head that folding d may change. Thresholds change only the bias.
func placesOf(h outputs.Head, d target.Decoder) iter.Seq[int] {
	tensors := []nn.Tensor{h.Weights, h.Bias}
	if d.Scales == nil && d.Temperature == 0 {
		tensors = tensors[1:]
	}
	return func(yield func(int) bool) {
		for _, t := range tensors {
			for i := range t.Len {
				if !yield(t.Offset + i) {
					return
				}
			}
		}
	}
}
