package hub

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/jobfacts"
	"convoy/job"
)

// converted reads the config.json of a converted module, whose settings are all.
func (m *Model) converted(ctx context.Context, all map[string]any) (c Config, _ error) {
	version, _ := all[jobfacts.ModuleKey].(float64)
	if version > jobfacts.ModuleVersion {
		return c, fmt.Errorf("%s was converted by another release of Convoy: upgrade this program, or convert the module again", m.Name)
	}
	n := new(jobfacts.ModuleConfig)
	if err := m.decode(ctx, configFile, n); err != nil {
		return c, err
	}
	var layers bytes.Buffer
	fault := ""
	switch {
	case version != jobfacts.ModuleVersion:
		fault = fmt.Sprintf("%s is not the number %d", jobfacts.ModuleKey, jobfacts.ModuleVersion)
	case json.Compact(&layers, n.Layers) != nil:
		fault = "it has no layers"
	case slices.Min(n.Shape[:]) < 1 || n.Classes < 1:
		fault = "input_size and num_classes need numbers above 0"
	case slices.ContainsFunc(n.Input, func(setting string) bool { return !strings.HasPrefix(setting, "input.") }):
		fault = "input takes only settings such as input.resize=224"
	}
	if fault != "" {
		return c, fmt.Errorf("%s of %s cannot be read (%s): correct it, or convert the module again", configFile, m.Name, fault)
	}
	n.Layers = layers.Bytes()
	return Config{Architecture: clip(cmp.Or(textOf(all["architecture"]), "module")), Model: job.Listed, Input: n.Input, Converted: n}, nil
}
