//go:build long

package resolutions

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/internal/test/hubtest"
	"convoy/internal/zoo"
	"convoy/nn"
)

// hubCache is the folder that stands for the cache of downloads from Hugging Face.
const hubCache = "hub"

// standIns maps the names of tiny models to the published models whose defaults they have. Loading the
// real architectures takes a hundred times as long, so few seeds do that.
var standIns = map[string]string{"tiny-resnet": "resnet18", "tiny-mobilenet": "mobilenet-v2", "tiny-probe": "dinov2-small"}

// installModels adds the stand-ins to the named models, and lets random weights pass as pinned ones.
func installModels(t *testing.T) {
	released := zoo.All
	t.Cleanup(func() { zoo.All = released })
	all := slices.Clone(released)
	for i := range all {
		all[i].Pretrained.SHA256 = ""
	}
	for _, name := range []string{"tiny-resnet", "tiny-mobilenet", "tiny-probe"} {
		like, _ := zoo.Find(standIns[name])
		all = append(all, zoo.Model{
			Name: name, Doc: "a stand-in for " + like.Name, Input: nn.Shape{C: 3, H: 24, W: 24},
			Defaults: like.Defaults, Scales: like.Scales, Probe: like.Probe,
			Layers:     func(classes int) nn.Chain { return tinyLayers(classes, like.Probe) },
			Names:      zoo.Names{Timm: name},
			Pretrained: zoo.Pin{Repository: "org/" + name, Commit: hubtest.Commit},
		})
	}
	zoo.All = all
}

// tinyLayers names its blocks as DINOv2 does, because the defaults of a linear probe freeze them by name.
func tinyLayers(classes int, probe bool) nn.Chain {
	var norm, head nn.Layer = nn.BatchNorm{}, nn.Linear{Out: classes}
	if probe {
		norm, head = nn.LayerNorm{}, nn.StandardizedLinear{Out: classes}
	}
	return nn.Chain{
		nn.Named{Name: "encoder.layer.9", Layer: nn.Conv{Out: 4, Kernel: 3, Stride: 2}},
		nn.Named{Name: "norm1", Layer: norm},
		nn.ReLU{},
		nn.Named{Name: "encoder.layer.10", Layer: nn.Conv{Out: 8, Kernel: 3}},
		nn.Named{Name: "norm2", Layer: norm},
		nn.ReLU{},
		nn.GlobalAvgPool{},
		nn.Named{Name: "fc", Layer: head},
	}
}

// randomWeights returns a safetensors file with a network's initial weights, multiplied by gain. It leaves
// out the tensors whose names begin with without, unless that is "".
func (w *workspace) randomWeights(layers nn.Chain, input nn.Shape, gain float32, without string) []byte {
	net, err := nn.Build(layers, input, nn.Options{})
	must(w.t, err)
	params := make([]float32, net.NumParams())
	net.Init(7, params)
	for i := range params {
		params[i] *= gain
	}
	var weights checkpoint.Weights
	for _, tensor := range net.Tensors() {
		if without == "" || !strings.HasPrefix(tensor.Name, without) {
			weights.Tensors = append(weights.Tensors, checkpoint.NewNamed(tensor.Name, tensor.Dims, params[tensor.Offset:][:tensor.Len]))
		}
	}
	var file bytes.Buffer
	must(w.t, checkpoint.WriteWeights(&file, weights))
	return file.Bytes()
}

// weightsOfModel returns the weights of a named model with five classes.
func (w *workspace) weightsOfModel(name, without string) []byte {
	m, _ := zoo.Find(name)
	return w.randomWeights(m.Layers(5), m.Input, 1, without)
}

// timmInputs has variants of pretrained_cfg in a config.json of timm.
var timmInputs = map[string]string{
	"crop":    `"input_size": [3, 32, 32], "interpolation": "bicubic", "crop_pct": 0.9, "mean": [0.485, 0.456, 0.406], "std": [0.229, 0.224, 0.225]`,
	"custom":  `"input_size": [3, 24, 24], "interpolation": "bilinear", "crop_pct": 1, "mean": [0.5, 0.4, 0.3], "std": [0.25, 0.25, 0.25], "license": "mit"`,
	"squash":  `"input_size": [3, 24, 32], "crop_mode": "squash", "crop_pct": 0.95, "mean": [0.5, 0.5, 0.5], "std": [0.5, 0.5, 0.5]`,
	"border":  `"input_size": [3, 24, 24], "crop_mode": "border", "crop_pct": 1, "mean": [0.5, 0.5, 0.5], "std": [0.5, 0.5, 0.5]`,
	"no-size": `"mean": [0.5, 0.5, 0.5], "std": [0.5, 0.5, 0.5], "novelty": 1`,
	"no-mean": `"input_size": [3, 24, 24]`,
}

// transformersConfigs has the config.json of the models that are published in the format of Transformers.
var transformersConfigs = map[string]string{
	"dinov2-small": `{"model_type": "dinov2", "hidden_size": 384, "num_hidden_layers": 12, "num_attention_heads": 6, "image_size": 518, "patch_size": 14}`,
	"resnet18":     `{"model_type": "resnet", "layer_type": "basic", "depths": [2, 2, 2, 2], "hidden_sizes": [64, 128, 256, 512]}`,
}

const transformersInput = `{"image_processor_type": "BitImageProcessor", "do_resize": true, "size": {"shortest_edge": 32}, "resample": 3,
"do_center_crop": true, "crop_size": {"height": 28, "width": 28}, "do_normalize": true, "image_mean": [0.485, 0.456, 0.406], "image_std": [0.229, 0.224, 0.225]}`

// publish writes a model's weights and their description into a folder. format is a key of timmInputs, or
// "transformers".
func (w *workspace) publish(dir, model, format string) string {
	return w.fixture(dir, func() {
		writeFile(w.t, dir+"/model.safetensors", w.weightsOfModel(model, ""))
		if format == "transformers" {
			writeFile(w.t, dir+"/config.json", []byte(transformersConfigs[model]))
			writeFile(w.t, dir+"/preprocessor_config.json", []byte(transformersInput))
			return
		}
		m, _ := zoo.Find(model)
		writeFile(w.t, dir+"/config.json", fmt.Appendf(nil, `{"architecture": %q, "pretrained_cfg": {%s}}`, m.Names.Timm, timmInputs[format]))
	})
}

// publishedFolder returns a folder like one that was downloaded from Hugging Face.
func (w *workspace) publishedFolder(model, format string) string {
	return w.publish("published/"+model+"-"+format, model, format)
}

// cachePinned puts a model's pinned weights into the cache of downloads, and returns their folder.
func (w *workspace) cachePinned(model string) string {
	m, _ := zoo.Find(model)
	format := "crop"
	if m.Names.Timm == "" {
		format = "transformers"
	}
	repository := strings.ReplaceAll(m.Pretrained.Repository, "/", "--")
	dir := hubCache + "/models--" + repository + "/snapshots/" + m.Pretrained.Commit
	w.fixture(dir+"/README.md", func() { writeFile(w.t, dir+"/README.md", []byte("---\nlicense: mit\n---\n")) })
	return w.publish(dir, model, format)
}

// bareFile returns a file of weights without a config.json. A partial file lacks the second convolution.
func (w *workspace) bareFile(model string, partial bool) string {
	path, without := "bare/"+model+"/net.safetensors", ""
	if partial {
		path, without = "bare/"+model+"-partial/net.safetensors", "encoder.layer.10"
	}
	return w.fixture(path, func() { writeFile(w.t, path, w.weightsOfModel(model, without)) })
}
