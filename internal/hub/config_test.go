package hub

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/test/hubtest"
)

// folderOf writes files, given as name and content.
func folderOf(t *testing.T, files ...string) string {
	dir := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		check(t, os.WriteFile(filepath.Join(dir, files[i]), []byte(files[i+1]), 0o644))
	}
	return dir
}

func TestConfig(t *testing.T) {
	const (
		resNet   = `{"model_type": "resnet"}`
		dinov2   = `{"model_type": "dinov2", "image_size": 518, `
		imageNet = `"image_mean": [0.485, 0.456, 0.406], "image_std": [0.229, 0.224, 0.225]`
		timm     = "resize=32 fit=crop crop_pct=0.9 filter=bicubic normalize=custom mean=[0.5, 0.5, 0.5] std=[0.25, 0.25, 0.25]"
	)
	for _, c := range []struct{ config, preprocessor, model, input string }{
		{hubtest.ResNet18, "{}", "resnet18", timm},
		{"\ufeff" + strings.Replace(hubtest.ResNet18, "resnet18", "mobilenetv2_100.ra", 1), "{}", "mobilenet-v2", timm},
		{`{"architecture": "resnet34", "input_size": [3, 64, 48], "crop_mode": "border"}`, "{}", "resnet34", "resize=64x48 fit=pad crop_pct=0.875 filter=bicubic"},
		{`{"architecture": "mobilenetv3_small_100"}`, "{}", "mobilenet-v3-small", ""},
		{`{"architecture": "mobilenetv4_conv_medium"}`, "{}", "mobilenet-v4-medium", ""},
		{`{"architecture": "efficientnet_b0"}`, "{}", "efficientnet-b0", ""},
		{`{"architecture": "tf_efficientnet_b0"}`, "{}", "", ""},
		{`{"architecture": "convnext_tiny.in12k_ft_in1k"}`, "{}", "convnext-tiny", ""},
		{`{"architecture": "convnext_atto_ols"}`, "{}", "", ""},
		{`{"architecture": "resnet18d"}`, "{}", "", ""},
		{`{"architecture": "resnet18", "model_args": {"num_classes": 3, "bn_momentum": 0.01}}`, "{}", "resnet18", ""},
		{`{"architecture": "resnet18", "model_args": {"act_layer": "silu"}}`, "{}", "", ""},
		{`{"architecture": "resnet18", "global_pool": "max"}`, "{}", "", ""},
		{`{"architecture": {"depth": 18}, "mean": "yes"}`, "{}", "", ""},
		{`{"model_type": "vit"}`, "{}", "", ""},
		{`{"model_type": "resnet", "downsample_in_bottleneck": true}`, "{}", "", ""},
		{`{"model_type": "resnet", "depths": [3, 4, 23, 3]}`, "{}", "", ""},
		{`{"model_type": "resnet", "layer_type": "basic", "depths": [2, 2, 2, 2], "hidden_sizes": [64, 128, 256, 512]}`, "{}", "resnet18", ""},
		{resNet, `{"feature_extractor_type": "ConvNextFeatureExtractor", "size": 224, "crop_pct": 0.875, "resample": 3, ` + imageNet + "}", "resnet50", "resize=224 fit=crop crop_pct=0.875 filter=bicubic crop_rounding=down normalize=imagenet"},
		{resNet, `{"image_processor_type": "ConvNextImageProcessor", "size": {"shortest_edge": 384}, "rescale_factor": 0.00392156862745098, ` + imageNet + "}", "resnet50", "resize=384 fit=squash filter=bicubic normalize=imagenet"},
		{resNet, `{"size": {"shortest_edge": 232}, "do_center_crop": true, "crop_size": 224, "resample": 2}`, "resnet50", "resize=224 fit=crop crop_pct=0.96551 filter=bilinear crop_rounding=down"},
		{resNet, `{"size": {"height": 96, "width": 64}, "do_normalize": false}`, "resnet50", "resize=96x64 fit=squash normalize=custom mean=[0] std=[1]"},
		{resNet, `{"image_processor_type": "DeiTImageProcessorFast", "size": 256}`, "resnet50", "resize=224 fit=squash crop_pct=0.875 filter=bicubic crop_rounding=down"},
		{dinov2 + `"hidden_size": 384, "num_attention_heads": 6}`, `{"image_processor_type": "BitImageProcessor", "size": {"shortest_edge": 256}, ` + imageNet + "}", "dinov2-small", "resize=224 fit=crop crop_pct=0.875 filter=bicubic crop_rounding=down normalize=imagenet"},
		{dinov2 + `"architectures": ["Dinov2ForImageClassification"], "mlp_ratio": 4.0, "drop_path_rate": 0.1}`, "{}", "dinov2-base", ""},
		{dinov2 + `"hidden_size": 384}`, "{}", "", ""},
		{dinov2 + `"use_swiglu_ffn": true}`, "{}", "", ""},
		{dinov2 + `"hidden_act": "gelu_new"}`, "{}", "", ""},
		{dinov2 + `"layer_norm_eps": 1e-5}`, "{}", "", ""},
		{`{"model_type": "dinov2"}`, "{}", "", ""}, // its positions are for 224 pixels
		{`{"model_type": "dinov2_with_registers", "image_size": 518}`, "{}", "", ""},
		{`{"model_type": "resnet", "auto_map": {"AutoModel": "own.Net"}}`, "{}", "", ""},
		{resNet, `{"do_rescale": false, "image_mean": [127.5], "image_std": [51]}`, "resnet50", "normalize=custom mean=[0.5] std=[0.2]"},
		{resNet, `{"image_mean": 0.5, "image_std": 0.25}`, "resnet50", "normalize=custom mean=[0.5] std=[0.25]"},
		{resNet, `{"image_mean": 0, "image_std": [0.5, 0.25, 1]}`, "resnet50", "normalize=custom mean=[0] std=[0.5, 0.25, 1]"},
	} {
		got, err := Local(folderOf(t, configFile, c.config, preprocessorFile, c.preprocessor)).Config(t.Context())
		if input := strings.ReplaceAll(strings.Join(got.Input, " "), "input.", ""); err != nil || got.Model != c.model || input != c.input {
			t.Errorf("%s %s: got %q, %q, %v", c.config, c.preprocessor, got.Model, input, err)
		}
	}
	for _, wrong := range []string{"", "[]", hubtest.ResNet18[:50], `{"architecture": "resnet18", "pretrained_cfg": {"mean": "0.5"}}`} {
		_, err := Local(folderOf(t, configFile, wrong)).Config(t.Context())
		says(t, err, "cannot be read")
	}
	_, err := Local(folderOf(t, configFile, `{"architecture": "resnet18", "pretrained_cfg": {"mean": [0.5, null, 0.5]}}`)).Config(t.Context())
	says(t, err, "pretrained_cfg.mean is an unexpected null")
	for preprocessor, want := range map[string]string{
		`{"image_std": [0.5, "wide"]}`: "image_std.1 is an unexpected string",
		`{"size": {"height": "tall"}}`: "size.height is an unexpected string",
		`{"crop_size": true}`:          "crop_size is an unexpected bool",
	} {
		_, err = Local(folderOf(t, configFile, resNet, preprocessorFile, preprocessor)).Config(t.Context())
		says(t, err, want)
	}
}

func TestEverySettingIsAccountedFor(t *testing.T) {
	const timm, resNet = `"architecture": "resnet18", `, `"model_type": "resnet"`
	for _, c := range []struct{ config, preprocessor, want string }{
		{timm + `"num_features": 512, "pretrained_cfg": {"tag": "a1", "test_crop_pct": 1, "label_offset": null}`, "", "[] [] []"},
		{timm + `"a": 1, "pretrained_cfg": {"b": 2, "crop_mode": "pad", "label_offset": 1}`, "", "[crop_mode=pad] [label_offset=1] [a b]"},
		{resNet + `, "problem_type": "regression"`, `"do_pad": true, "sharpen": 1`, "[do_pad=true] [problem_type=regression] [sharpen]"},
		{resNet, `"image_processor_type": "LevitImageProcessor"`, "[image_processor_type=LevitImageProcessor] [] []"},
		{resNet, `"size": {"shortest_edge": 8, "longest_edge": 9}, "do_center_crop": true, "crop_size": 8`, "longest_edge"},
		{resNet, `"image_processor_type": "ConvNextImageProcessor", "size": 9, "do_center_crop": true, "crop_size": 8`, `"crop_size":8`},
	} {
		config, err := Local(folderOf(t, configFile, "{"+c.config+"}", preprocessorFile, "{"+c.preprocessor+"}")).Config(t.Context())
		if got := fmt.Sprint(config.OtherInput, config.OtherOutput, config.Unknown); err != nil || config.Model == "" || !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s, %v", c, got, err)
		}
	}
}

func TestLicence(t *testing.T) {
	for card, want := range map[string]string{
		"---\ntags:\n- a\nlicense: mit\nb: c\n---\nlicense: no":  "mit",
		"\ufeff---\r\nlicense: 'cc-by-nc-4.0' # so\r\n---\r\n":   "cc-by-nc-4.0",
		"---\nlicense:\n  - mit\n  - bsd\ntags:\n- a\n---":       "mit, bsd",
		"---\nlicense: other\nlicense_name: apple-ascl\n---":     "apple-ascl",
		"---\nlicense: \x1b[2J\n---":                             `\x1b[2J`,
		"---\ntags: []\n---\nlicense: not in the header\n---\n ": "of the config",
	} {
		if got, err := Local(folderOf(t, configFile, "{}", cardFile, card)).Licence(t.Context(), Config{licence: "of the config"}); got != want || err != nil {
			t.Errorf("%q: got %q, %v", card, got, err)
		}
	}
}

func TestLocal(t *testing.T) {
	dir := folderOf(t, configFile, "{}", "a.pth", "")
	for _, path := range []string{dir, filepath.Join(dir, "a.pth")} {
		if got, err := Local(path).Weights(t.Context()); got != filepath.Join(dir, "a.pth") {
			t.Errorf("%s: got %s, %v", path, got, err)
		}
	}
	dir = folderOf(t, configFile, "{}", "a.pth", "", "b.pth", "")
	_, err := Local(dir).Weights(t.Context())
	if says(t, err, "name one of them"); Local(filepath.Join(dir, "a.pth")) != nil {
		t.Error("the config.json may be that of the other file")
	}
}
