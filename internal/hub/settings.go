package hub

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A section is a JSON object with settings.
type section int

const (
	inTimm         section = 1 << iota // timm's config.json, and its pretrained_cfg
	inArguments                        // its model_args
	inResNet                           // Transformers' config.json of a ResNet
	inDINOv2                           // and of a DINOv2
	inPreprocessor                     // Transformers' preprocessor_config.json

	inConfig = inTimm | inResNet | inDINOv2 // Transformers saves timm's models with the keys of both
)

// An effect is what a setting does to a model's scores.
type effect int

const (
	unknown effect = iota
	obeyed
	harmless // it does not change them, or it shows in the shapes of the weights
	// Convoy refuses settings with these effects, except for the values that the table lists.
	onNetwork
	onInput
	onOutput
)

// settings has the keys that timm 1.0 and Transformers 4 and 5 write for the supported networks.
// The first row with a key applies.
var settings = []struct {
	in     section
	effect effect
	keys   string
	values string // that Convoy supports
}{
	{inDINOv2, obeyed, "hidden_size num_hidden_layers num_attention_heads", ""},
	{inDINOv2, onNetwork, "architectures", `[Dinov2Model] [Dinov2Backbone] [Dinov2ForImageClassification]
		[FlaxDinov2Model] [FlaxDinov2ForImageClassification]`},
	{inDINOv2, onNetwork, "image_size", "518"},
	{inDINOv2, onNetwork, "patch_size", "14"},
	{inDINOv2, onNetwork, "mlp_ratio", "4"},
	{inDINOv2, onNetwork, "hidden_act", "gelu gelu_python"},
	{inDINOv2, onNetwork, "layer_norm_eps", "1e-06"},
	{inDINOv2, onNetwork, "qkv_bias", "true"},
	{inDINOv2, onNetwork, "use_swiglu_ffn", "false"},
	{inDINOv2, onNetwork, "num_register_tokens", "0"},
	{inDINOv2, harmless, `hidden_dropout_prob attention_probs_dropout_prob drop_path_rate layerscale_value use_mask_token head_dim
		apply_layernorm reshape_hidden_states`, ""},

	{inConfig, obeyed, "architecture model_type id2label label2id label_names label_descriptions labels classes", ""},
	{inConfig, obeyed, thresholdsKey + " " + decisionKey + " " + scalesKey, ""},
	{inConfig, onOutput, problemKey, singleLabel + " " + multiLabel},
	{inConfig, onOutput, "label_offset", "0"},
	{inConfig, onNetwork, "auto_map quantization_config per_layer_config", ""},
	{inConfig, onNetwork, "architectures", `[ResNetForImageClassification] [TFResNetForImageClassification] [FlaxResNetForImageClassification]
		[ResNetModel] [ResNetBackbone] [TimmWrapperForImageClassification] [TimmWrapperModel]`},
	{inConfig, onNetwork, "hf_hub_filename transformers_weights", strings.Join(weightFiles, " ")},
	{inConfig, harmless, `num_classes num_labels num_channels num_features image_size dtype torch_dtype use_bfloat16 transformers_version
		_name_or_path _commit_hash _attn_implementation_autoset finetuning_task initializer_range do_pooling stage_names out_features out_indices
		output_attentions output_hidden_states return_dict torchscript use_cache chunk_size_feed_forward is_encoder_decoder`, ""},

	{inTimm, obeyed, "pretrained_cfg model_args input_size interpolation crop_pct mean std license", ""},
	{inTimm, onInput, "crop_mode", "center squash border"},
	{inTimm, onInput, "crop_border_pixels", "0"},
	{inTimm, harmless, `tag url file source hf_hub_id custom_load first_conv classifier pool_size fixed_input_size min_input_size
		test_input_size test_crop_pct test_pool_size description origin_url paper_name paper_ids notes`, ""},
	{inTimm | inArguments, onNetwork, "global_pool", "avg fast fastavg"},

	{inArguments, onNetwork, "output_stride", "32"},
	{inArguments, onNetwork, "bn_eps", "1e-05"},
	{inArguments, harmless, `num_classes in_chans img_size drop_rate drop_path_rate drop_block_rate drop_connect_rate proj_drop_rate
		bn_momentum zero_init_last head_init_scale memory_efficient scriptable exportable no_jit`, ""},

	{inResNet, obeyed, "layer_type depths hidden_sizes", ""},
	{inResNet, onNetwork, "embedding_size", "64"},
	{inResNet, onNetwork, "hidden_act", "relu"},
	{inResNet, onNetwork, "downsample_in_first_stage downsample_in_bottleneck", "false"},

	{inPreprocessor, obeyed, `image_processor_type feature_extractor_type do_resize size default_to_square resample crop_pct
		do_center_crop crop_size do_rescale rescale_factor do_normalize image_mean image_std`, ""},
	{inPreprocessor, onInput, "do_pad do_flip_channel_order rescale_offset include_top auto_map", "false"},
	{inPreprocessor, harmless, `processor_class _processor_class _valid_processor_keys do_convert_rgb data_format input_data_format device
		return_tensors disable_grouping pad_size image_seq_length do_reduce_labels reduce_labels`, ""},
}

// effectOf looks a setting up in the table.
func effectOf(in section, key string, value any) effect {
	for _, s := range settings {
		if s.in&in == 0 || !slices.Contains(strings.Fields(s.keys), key) {
			continue
		}
		if value == nil || slices.Contains(strings.Fields(s.values), fmt.Sprint(value)) {
			return obeyed
		}
		return s.effect
	}
	switch {
	case in == inArguments: // timm passes them all to the network
		return onNetwork
	case value == nil:
		return harmless
	}
	return unknown
}

// account records the settings of an object that are neither obeyed nor harmless.
func (c *Config) account(in section, object map[string]any) {
	for _, key := range slices.Sorted(maps.Keys(object)) {
		switch setting := clip(fmt.Sprintf("%s=%v", key, object[key])); effectOf(in, key, object[key]) {
		case onNetwork:
			c.Architecture += " " + setting
		case onInput:
			c.OtherInput = append(c.OtherInput, setting)
		case onOutput:
			c.OtherOutput = append(c.OtherOutput, setting)
		case unknown:
			c.Unknown = append(c.Unknown, clip(key))
		}
	}
}
