package control

import (
	"encoding/json"
	"slices"
	"strings"
)

// A member skips the steps of a recipe that it cannot read. So while one may have the release with
// version 2 of the log, the leader accepts only recipes in that release's words. These never change.
var (
	earlierKeys = strings.Fields(`
		1x1 3x3 3x3_reduce 5x5 5x5_reduce algorithm alpha alternate arithmetic_version augment auxiliary average
		batch beta beta1 beta2 bias brightness channels classes clip_norm contrast crop cutout data decay
		decay_biases digest early_stop epochs epsilon evaluation every factor factors final_lr flip freeze gamma
		groups height high init input k kernel label_smoothing layers loaded lookahead loss low lr lr_factor manifest
		max metric micro_batches milestones min_delta missed model momentum name nesterov normalize optimizer out pad
		padding patience pool_proj ramp rate saturation scale scale_batch schedule seed shift shortcut
		simulate_compute_ms size slope start state stride table tanh test train type views warmup_epochs warmup_from
		warmup_steps weight_decay weights width window wire wire_unit`)

	// earlierChoices has the keys with a fixed set of values that has grown, or may.
	earlierChoices = map[string][]string{
		"init":      {"he", "lecun", "balanced", "identity"},
		"loss":      {"auto", "cross-entropy", "squared-distance", "rbf"},
		"normalize": {"auto", "unit", "dataset", "range", "imagenet"},
		"type": strings.Fields(`constant step cosine linear sgd adam adamw
			avgpool batchnorm block conv dense_block dropout flatten gap gelu groupnorm inception leaky_relu lrn
			maxpool multiply relu relu6 residual scaled_tanh sigmoid silu subsample tanh whiten widen`),
	}
)

func unknownToVersion2(key, word string) bool {
	choices, has := earlierChoices[key]
	return has && !slices.Contains(choices, word) || !slices.Contains(earlierKeys, key)
}

// unknownToVersion3 reports whether the release with version 3 of the log cannot read a key or its value.
func unknownToVersion3(key, word string) bool {
	return key == "precision" || key == "no_backbone_decay" ||
		key == "type" && slices.Contains([]string{"attention", "position_embedding", "standardized_linear", "token_pool"}, word)
}

// hasWord reports whether a recipe has such a key. word is its value, if that is a string.
func hasWord(recipe []byte, such func(key, word string) bool) bool {
	var value any
	return json.Unmarshal(recipe, &value) == nil && contains(value, such)
}

func contains(value any, such func(key, word string) bool) bool {
	switch value := value.(type) {
	case []any:
		return slices.ContainsFunc(value, func(inner any) bool { return contains(inner, such) })
	case map[string]any:
		for key, inner := range value {
			if word, _ := inner.(string); such(key, word) || contains(inner, such) {
				return true
			}
		}
	}
	return false
}
