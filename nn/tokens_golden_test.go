package nn

import (
	"testing"

	"convoy/internal/test/golden"
)

// TestGoldenTokens compares with Transformers. test/bench/torch/golden_tokens.py writes the cases.
func TestGoldenTokens(t *testing.T) {
	for name, l := range map[string]Layer{
		"attention_odd":             Attention{Heads: 3},
		"attention_long":            Attention{Heads: 2},
		"position_embedding_same":   PositionEmbedding{Side: 5},
		"position_embedding_up":     PositionEmbedding{Side: 5},
		"position_embedding_down":   PositionEmbedding{Side: 5},
		"position_embedding_oblong": PositionEmbedding{Side: 5},
		"token_pool":                TokenPool{},
	} {
		t.Run(name, func(t *testing.T) { compareLayer(t, golden.Load(t, "testdata/"+name+".safetensors"), l) })
	}
}
