package checkpoint_test

import (
	"strings"
	"testing"

	"convoy/internal/modelfile"
	"convoy/job"
)

// Dinov2ForImageClassification has its classifier beside the module dinov2.
func TestBackboneHasItsPrefix(t *testing.T) {
	f, err := job.ParseOverrides("model=dinov2-small")
	if err != nil {
		t.Fatal(err)
	}
	m, err := modelfile.ExportedNetwork(f.Recipe(job.Data{Channels: 3, Height: 28, Width: 28, Classes: 2}))
	if err != nil {
		t.Fatal(err)
	}
	for i, name := range m.TensorNames() {
		if own := m.Net.Tensors()[i].Name; strings.HasPrefix(own, "classifier.") == strings.HasPrefix(name, "dinov2.") {
			t.Errorf("%s is exported as %s", own, name)
		}
	}
}
