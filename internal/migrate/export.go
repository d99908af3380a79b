package migrate

import (
	"encoding/json"
	"maps"
)

// Export returns the metadata of an exported model with a complete model card. An old card has no list of steps
// and no output. Its recipe implies those, but not the mean and the deviation of the input.
//
// writeCard adds the card of the file's recipe, with these moments and without class names, to a copy of the
// metadata. It is called only for an old card.
func Export(meta map[string]string, writeCard func(into map[string]string, mean, std []float64) error) (map[string]string, error) {
	var input struct {
		Steps     []string  `json:"steps"`
		Normalize string    `json:"normalize"`
		Mean      []float64 `json:"mean"`
		Std       []float64 `json:"std"`
	}
	if json.Unmarshal([]byte(meta["input"]), &input) != nil || input.Steps != nil || input.Normalize != "" {
		return meta, nil
	}
	current := maps.Clone(meta)
	return current, writeCard(current, input.Mean, input.Std)
}
