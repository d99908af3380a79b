package job

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"convoy/internal/transform"
)

// A member of a cluster skips the training steps of a recipe that it cannot read. So each key, value,
// layer and augmentation step names the first version of the log (ps/control/version.go) whose members
// know it, and a job waits for the highest of those that it uses. testdata/released.txt pins the released
// versions. Anything new takes the next one.

// versions says which version of the log first knew a key, a type of layer or a type of augmentation step.
type versions struct {
	first uint32
	later map[string]uint32 // values of the key, attributes of the layer, or parameters of the step, that came later
}

// with returns the version that knows a value or an attribute.
func (v versions) with(word string) uint32 { return max(v.first, v.later[word]) }

// withChoice returns the version that knows both a parameter of an augmentation step and its value.
func (v versions) withChoice(parameter, value string) uint32 {
	return max(v.with(parameter), v.with(parameter+"="+value))
}

func (v versions) newest() uint32 {
	return slices.Max(append(slices.Collect(maps.Values(v.later)), v.first))
}

// since names the first version of the log that knows the key.
func (k key) since(version uint32) key {
	k.first = version
	return k
}

// adds names values that a later version added to the key.
func (k key) adds(version uint32, values ...string) key {
	k.later = copyOf(k.later)
	for _, value := range values {
		k.later[value] = version
	}
	return k
}

// layerVersions has each of LayerTypes.
var layerVersions = map[string]versions{
	"conv": {1, map[string]uint32{"bias": 2, "dilation": 8}}, "linear": {1, map[string]uint32{"bias": 2}},
	"maxpool": {1, map[string]uint32{"ceil_mode": 8}}, "avgpool": {1, map[string]uint32{"ceil_mode": 8, "count_include_pad": 8}},
	"adaptive_avgpool": {first: 8}, "adaptive_maxpool": {first: 8}, "pad": {first: 8},
	"gap": {first: 1}, "lrn": {first: 1}, "inception": {first: 1}, "dropout": {first: 1},
	"flatten": {first: 1}, "relu": {first: 1}, "sigmoid": {first: 1}, "tanh": {first: 1}, "scaled_tanh": {first: 1}, "subsample": {first: 1},
	"batchnorm": {first: 2}, "groupnorm": {first: 2}, "gelu": {first: 2}, "silu": {first: 2}, "leaky_relu": {first: 2}, "relu6": {first: 2},
	"multiply": {first: 2}, "block": {first: 2}, "residual": {first: 2}, "widen": {first: 2}, "dense_block": {first: 2}, "whiten": {first: 2},
	"hard_swish": {first: 3}, "hard_sigmoid": {first: 3}, "squeeze_excite": {first: 3},
	"stochastic_depth": {first: 3}, "layernorm": {first: 3}, "layer_scale": {first: 3},
	"attention": {first: 5}, "position_embedding": {first: 5}, "token_pool": {first: 5}, "standardized_linear": {first: 5},
	"concat": {first: 8}, "slice": {first: 8}, "channel_shuffle": {first: 8}, "gate": {first: 8},
	"channel_dropout": {first: 8}, "unflatten": {first: 8}, "offset": {first: 8},
}

// transformVersions has each of transform.Types, the steps of augment.transforms. In later, a parameter
// is written as "filter", and one of its choices as "filter=bicubic".
var transformVersions = map[string]versions{
	"resize": {first: 9}, "center_crop": {first: 9}, "pad": {first: 9}, "random_crop": {first: 9}, "resized_crop": {first: 9},
	"horizontal_flip": {first: 9}, "vertical_flip": {first: 9}, "transpose": {first: 9}, "quarter_turns": {first: 9},
	"rotation": {first: 9}, "affine": {first: 9}, "perspective": {first: 9},
	"color_jitter": {first: 9}, "levels": {first: 9}, "grayscale": {first: 9}, "gaussian_blur": {first: 9}, "gaussian_noise": {first: 9},
	"sharpness": {first: 9}, "invert": {first: 9}, "posterize": {first: 9}, "solarize": {first: 9}, "autocontrast": {first: 9}, "equalize": {first: 9},
	"rand_augment": {first: 9}, "trivial_augment": {first: 9}, "operation": {first: 9},
	"erasing": {first: 9}, "cutout": {first: 9}, "coarse_dropout": {first: 9},
	"apply": {first: 9}, "choice": {first: 9}, "order": {first: 9},
}

// derivedVersions has the fields of Recipe that come from the data set, the network or the release.
var derivedVersions = map[string]uint32{
	"Data.Manifest": 1, "Data.Train": 1, "Data.Test": 1, "Data.Classes": 1, "Data.Channels": 1, "Data.Height": 1, "Data.Width": 1,
	"ArithmeticVersion": 1, "Factors": 2, "Data.Val": 3, "Data.Photos.Side": 3, "Data.Target": 3, "Data.Unlabelled": 7, "Data.LabelledManifest": 7,
	"Data.Values.Bands": 7, "Data.Values.Intensity.Low": 7, "Data.Values.Intensity.High": 7, "Data.Values.Intensity.Full": 7,
	"Data.Values.Intensity.PerBand": 8, "Data.Values.Intensity.Mirror": 8, "Data.Values.Intensity.AsStored": 8, "Data.Exact": 9,
	"Data.Draws": 10, "Data.TrainAll": 10,
}

// lastUngatedFile is the last version of the log whose keys hold a job back only if they are in its
// recipe. Later keys do so from the job file too, which the log also stores.
const lastUngatedFile = 5

// ownNetworksVersion is the first version of the log that knows the names of layers, and jobs whose file
// and recipe together exceed smallJob.
const (
	ownNetworksVersion = 8
	smallJob           = 64 << 10 // bytes
)

// LogVersion returns the oldest version of the log whose members can read a job. recipe is
// canonical, and file is the output of File.YAML.
func LogVersion(recipe, file []byte) uint32 {
	version := uint32(1)
	if r := new(Recipe); json.Unmarshal(recipe, r) == nil {
		version = r.logVersion()
	}
	if len(recipe)+len(file) > smallJob {
		version = max(version, ownNetworksVersion)
	}
	for path, value := range valuesIn(file) {
		k := lookup(cmp.Or(shorthands[string(path)], string(path)))
		if k != nil && k.with(string(value)) > lastUngatedFile {
			version = max(version, k.with(string(value)))
		}
	}
	return version
}

func (r *Recipe) logVersion() uint32 {
	f, version := FileOf(*r), uint32(1)
	for _, l := range links() {
		if l.used(&f) {
			version = max(version, l.with(l.written(&f)))
		}
	}
	for name, since := range derivedVersions {
		if !reflect.ValueOf(r).Elem().FieldByIndex(indexOf[Recipe](strings.Split(name, "."))).IsZero() {
			version = max(version, since)
		}
	}
	version = max(version, lookup("loss").with(f.lossOn(r.Data))) // each kind of target came with its losses
	for _, s := range r.Stages {
		for _, k := range stageKeys {
			if value := k.written(s); value != "" {
				version = max(version, k.with(value))
			}
		}
	}
	return max(version, layersVersion(r.Layers), transformsVersion(r.Augment.Transforms))
}

// transformsVersion returns the version that knows the augmentation steps in a canonical text, including
// the nested ones. A parameter that has its default does not count, because the text leaves it out.
func transformsVersion(text string) (version uint32) {
	steps, _ := transform.Parse(text) // Check rejects an invalid list
	for _, step := range steps.Flat() {
		known := transformVersions[step.Type]
		version = max(version, known.first)
		for parameter, value := range step.Written() {
			version = max(version, known.withChoice(parameter, value))
		}
	}
	return version
}

// layersVersion returns the version that knows some layers and those inside them. It reads their
// JSON, as a member does.
func layersVersion(layers []Layer) (version uint32) {
	for _, l := range layers {
		var attributes map[string]json.RawMessage
		if text, err := json.Marshal(l); err != nil || json.Unmarshal(text, &attributes) != nil {
			continue // Check rejects it
		}
		for name, value := range attributes {
			version = max(version, layerVersions[l.Type].with(name))
			if name == nameKey {
				version = max(version, ownNetworksVersion)
			}
			if _, isPair := pairOf(value); isPair {
				version = max(version, pairVersion)
			}
			if inner := []Layer(nil); json.Unmarshal(value, &inner) == nil {
				version = max(version, layersVersion(inner))
			}
		}
	}
	return version
}

// NewestLogVersion returns the highest version that a job can need.
func NewestLogVersion() uint32 {
	version := slices.Max(slices.Collect(maps.Values(derivedVersions)))
	for _, k := range keys {
		version = max(version, k.newest())
	}
	for _, k := range stageKeys {
		version = max(version, k.newest())
	}
	for _, v := range layerVersions {
		version = max(version, v.newest())
	}
	for _, v := range transformVersions {
		version = max(version, v.newest())
	}
	return version
}
