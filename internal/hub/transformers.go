package hub

import (
	"context"
	"fmt"
	"maps"
)

// These spell the networks of Transformers as zoo.Names does.
const (
	resNetFormat = "resnet %s %v %v"
	dinov2Format = "dinov2 (width %d, %d blocks, %d heads)"
)

// resNetConfig and dinov2Config are the settings that tell one network of a family from another.
type resNetConfig struct {
	Block  string `json:"layer_type"`
	Depths []int  `json:"depths"`
	Widths []int  `json:"hidden_sizes"`
}

type dinov2Config struct {
	Width  int `json:"hidden_size"`
	Blocks int `json:"num_hidden_layers"`
	Heads  int `json:"num_attention_heads"`
}

// transformers reads the files of a model of Transformers. A key that is missing has the value
// that Transformers gives it.
func (m *Model) transformers(ctx context.Context, c *Config, all map[string]any) (err error) {
	switch kind := textOf(all["model_type"]); kind {
	case "resnet":
		err = m.resNet(ctx, c, all)
	case "dinov2":
		err = m.dinov2(ctx, c, all)
	default:
		c.Architecture = "Transformers' " + kind
		return nil
	}
	if err != nil {
		return err
	}
	return m.preprocessing(ctx, c)
}

func (m *Model) resNet(ctx context.Context, c *Config, all map[string]any) error {
	net := resNetConfig{"bottleneck", []int{3, 4, 6, 3}, []int{256, 512, 1024, 2048}}
	if err := m.decode(ctx, configFile, &net); err != nil {
		return err
	}
	c.Architecture = fmt.Sprintf(resNetFormat, net.Block, net.Depths, net.Widths)
	c.account(inResNet, all)
	return nil
}

// dinov2 takes image_size as a part of the architecture: it is the size for which the position
// embedding is stored, not that of the input.
func (m *Model) dinov2(ctx context.Context, c *Config, all map[string]any) error {
	net := dinov2Config{768, 12, 12}
	if err := m.decode(ctx, configFile, &net); err != nil {
		return err
	}
	c.Architecture = fmt.Sprintf(dinov2Format, net.Width, net.Blocks, net.Heads)
	complete := map[string]any{"image_size": 224}
	maps.Copy(complete, all)
	c.account(inDINOv2, complete)
	return nil
}
