package modelfile

import (
	"bufio"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"convoy/internal/job/outputs"
	"convoy/internal/target"
	"convoy/nn"
)

// roundingKey lets Convoy read back a regression head that a safetensors file has in the user's units. For
// each of the head's values it has the checkpoint's bits minus those that the reverse conversion gives, as
// varints in base64. More tensors would do that too, but load_state_dict refuses unknown ones.
const roundingKey = "head_rounding"

// InUnits returns the model for PyTorch, which applies no scales: a regression network answers in the user's
// units. It also returns the metadata that ReadTensors needs in addition to m.Meta.
func (m *Export) InUnits() (*Export, map[string]string, error) {
	scales := m.Card.Scales
	if !target.Standardises(scales) {
		return m, nil, nil
	}
	h, err := outputs.FindRegressionHead(m.Layers, m.Net)
	if err != nil {
		return nil, nil, fmt.Errorf("the weights cannot make this network answer in the targets' units, because %w: export it as ONNX", err)
	}
	other, units := *m, outputs.IdentityScales(len(scales))
	other.Params = slices.Clone(m.Params)
	h.ConvertTargetScales(other.Params, scales, units)
	h.ConvertTargetScales(other.Params, units, scales)
	var rounding []byte
	for i := range placesOf(h) {
		rounding = binary.AppendVarint(rounding, int64(math.Float32bits(m.Params[i]))-int64(math.Float32bits(other.Params[i])))
		other.Params[i] = m.Params[i]
	}
	h.ConvertTargetScales(other.Params, scales, units)
	return &other, map[string]string{roundingKey: base64.StdEncoding.EncodeToString(rounding)}, nil
}

// standardise undoes InUnits.
func (m *Export) standardise(meta map[string]string) error {
	scales := m.Card.Scales
	if !target.Standardises(scales) {
		return nil
	}
	h, err := outputs.FindRegressionHead(m.Layers, m.Net)
	if err != nil {
		return err
	}
	h.ConvertTargetScales(m.Params, outputs.IdentityScales(len(scales)), scales)
	rounding := bufio.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(meta[roundingKey])))
	for i := range placesOf(h) {
		difference, err := binary.ReadVarint(rounding)
		if err != nil {
			return fmt.Errorf("%s in its metadata: %w", roundingKey, err)
		}
		m.Params[i] = math.Float32frombits(math.Float32bits(m.Params[i]) + uint32(difference))
	}
	return nil
}

// placesOf yields the index of each parameter of a head.
func placesOf(h outputs.Head) iter.Seq[int] {
	return func(yield func(int) bool) {
		for _, t := range []nn.Tensor{h.Weights, h.Bias} {
			for i := range t.Len {
				if !yield(t.Offset + i) {
					return
				}
			}
		}
	}
}
