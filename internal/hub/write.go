package hub

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"convoy/internal/target"
	"convoy/internal/zoo"
	"convoy/job"
)

// The libraries whose folders Description writes. Transformers loads timm's too, if timm is installed.
const (
	Timm         = "timm"
	Transformers = "transformers"
)

// Libraries has the preferred one first.
var Libraries = []string{Timm, Transformers}

// WeightsFile is the name of the weights in a folder.
const WeightsFile = safetensorsFile

// WrittenFiles are the names that a written folder can have.
var WrittenFiles = []string{WeightsFile, preprocessorFile, configFile}

// A Description is what the files beside a model's weights say. Model.Config and Model.Classes read them.
type Description struct {
	Names       zoo.Names
	First, Last string // the layers that take the image and give the scores
	Classes     []string
	Kind        target.Kind
	Scales      []target.Scale
	Decision    *Decision
	Thresholds  []float64 // probabilities; nil unless the model is multi-label

	Input     job.Input // its Height, Width, Fit, CropPct and Filter
	Mean, Std []float64 // of red, green and blue
}

type object = map[string]any

// Files returns the JSON files for a library, by their names. The library must have the network,
// and the Fit.
func (d Description) Files(library string) (map[string][]byte, error) {
	objects := map[string]object{configFile: d.timm()}
	if library == Transformers {
		config, err := d.transformers()
		if err != nil {
			return nil, err
		}
		objects = map[string]object{configFile: config, preprocessorFile: d.preprocessor()}
	}
	d.addOutput(objects[configFile])
	files := map[string][]byte{}
	for name, o := range objects {
		text, err := json.MarshalIndent(o, "", "  ")
		if err != nil {
			return nil, err
		}
		files[name] = append(text, '\n')
	}
	return files, nil
}

func (d Description) timm() object {
	in, mode := d.Input, "center"
	if in.Fit != job.FitCrop {
		mode = in.Fit
	}
	return object{
		"architecture": d.Names.Timm, "num_classes": len(d.Classes), "label_names": d.Classes,
		"pretrained_cfg": struct {
			timmInput
			First string `json:"first_conv"`
			Last  string `json:"classifier"`
		}{timmInput{
			Size: []int{len(d.Mean), in.Height, in.Width}, Interpolation: in.Filter, CropPct: job.Decimal(in.CropPct), CropMode: mode, Mean: d.Mean, Std: d.Std,
		}, d.First, d.Last},
	}
}

func (d Description) transformers() (object, error) {
	names, numbers := object{}, object{}
	for i, name := range d.Classes {
		names[strconv.Itoa(i)], numbers[name] = name, i
	}
	config := object{"id2label": names, "label2id": numbers}
	var (
		vit    dinov2Config
		resNet = resNetConfig{Depths: make([]int, 4), Widths: make([]int, 4)}
		sizes  any
		in     section
	)
	n, w := resNet.Depths, resNet.Widths
	if _, err := fmt.Sscanf(d.Names.Transformers, dinov2Format, &vit.Width, &vit.Blocks, &vit.Heads); err == nil {
		config["model_type"], config["architectures"], sizes, in = "dinov2", []string{"Dinov2ForImageClassification"}, vit, inDINOv2
	} else if _, err := fmt.Sscanf(d.Names.Transformers, strings.ReplaceAll(resNetFormat, "%v", "[%d %d %d %d]"), &resNet.Block, &n[0], &n[1], &n[2], &n[3], &w[0], &w[1], &w[2], &w[3]); err == nil {
		config["model_type"], config["architectures"], sizes, in = "resnet", []string{"ResNetForImageClassification"}, resNet, inResNet
	} else {
		return nil, fmt.Errorf("no config.json describes the network %q", d.Names.Transformers)
	}
	addSupported(config, in)
	text, err := json.Marshal(sizes)
	if err != nil {
		return nil, err
	}
	return config, json.Unmarshal(text, &config)
}

// addSupported gives each missing setting of a network the first value that Convoy supports.
func addSupported(config object, in section) {
	for _, s := range settings {
		if s.in != in || s.effect != onNetwork {
			continue
		}
		var value any = strings.Fields(s.values)[0]
		if text := []byte(s.values); json.Valid(text) {
			value = json.RawMessage(text)
		}
		for key := range strings.FieldsSeq(s.keys) {
			if config[key] == nil {
				config[key] = value
			}
		}
	}
}

// preprocessor is Bit's, whose sizes are given in pixels, for all networks.
func (d Description) preprocessor() object {
	in := d.Input
	height, width := in.Scaled(job.Data{})
	size := object{"height": height, "width": width}
	if in.Fit == job.FitCrop {
		size = object{"shortest_edge": height}
	}
	o := object{
		"image_processor_type": "BitImageProcessor", "do_convert_rgb": true,
		"do_resize": true, "size": size, "do_center_crop": true, "crop_size": object{"height": in.Height, "width": in.Width},
		"do_rescale": true, "rescale_factor": 1.0 / 255, "do_normalize": true, "image_mean": d.Mean, "image_std": d.Std,
	}
	for number, filter := range pillowFilters {
		if filter == in.Filter {
			o["resample"] = number
		}
	}
	return o
}
