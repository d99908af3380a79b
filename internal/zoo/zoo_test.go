package zoo_test

import (
	"testing"

	"convoy/internal/zoo"
	"convoy/job"
)

// The defaults are strings here, so job must check that they are valid.
func TestDefaultsAreValid(t *testing.T) {
	for _, m := range zoo.All {
		for _, d := range []job.Data{{}, {Train: 300, Channels: 3}} {
			f, err := job.Parse([]byte("data: digits\nmodel: "+m.Name), "job.yaml")
			if err == nil {
				if f, _, err = job.Resolve(f, job.Facts{Data: &d}); err != nil {
					t.Fatal(err)
				}
				err = f.Check()
			}
			if err != nil {
				t.Errorf("%s: %v", m.Name, err)
			}
		}
	}
}
