package job

import (
	"fmt"
	"strings"
)

// Weights says which of the model's weights are trained.
type Weights struct {
	Freeze []string `json:"freeze,omitempty"` // names of layers that keep their weights
}

func (w Weights) none() bool { return len(w.Freeze) == 0 }

func (w Weights) check() error {
	for _, name := range w.Freeze {
		if !printable(name) {
			return fmt.Errorf("model.freeze %q is no layer's name", clip(name))
		}
	}
	return nil
}

func (w Weights) write(line func(format string, args ...any)) {
	var names []string
	for _, name := range w.Freeze {
		names = append(names, quoted(name))
	}
	if names != nil {
		line("  freeze: [%s]", strings.Join(names, ", "))
	}
}
