package commands

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// TestWarningsAreRepeatedBesideResults gives an imported set two warnings, and looks for both in the
// output of each command.
func TestWarningsAreRepeatedBesideResults(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	for i := range 120 {
		glowing(t, fmt.Sprintf("photos/%d/%d.png", i%2, i), 1+i%2, 16, uint64(i))
	}
	command(t, "data", "import", "photos", "--validation", "0.25", "-o", "set")
	must(t, os.WriteFile("set/warnings.json", []byte(`[{"finding":"one\u001b doubt","choices":[{"meaning":"so","flags":{"exclude":"x"}}]},{"finding":"another doubt"}]`), 0o644))
	must(t, os.WriteFile("sweep.yaml", []byte("model: lenet-relu\nsweep: {method: grid, parameters: {seed: [1, 2]}}"), 0o644))
	cluster := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	const job = " --model lenet-relu --data set --epochs 1 --lr 0.01 --batch 16"
	there := job + " --addr " + cluster.Addresses()
	const line, field = "\nwarning: ", `"`
	for _, c := range []struct {
		args     string
		onStderr int    // how often each warning is there
		inResult string // what precedes it on stdout; "" if it is not there
	}{
		{"train --out run --validation 0.2" + job, 1, line},
		{"train --resume run", 0, line},
		{"train --resume run --epochs 2 -o json", 2, field},
		{"train --sweep sweep.yaml" + job, 1, line},
		{"job status run", 0, line},
		{"job submit --watch" + there, 1, line},
		{"job submit --dry-run -o json" + there, 1, field},
		{"job sweep sweep.yaml --watch" + there, 1, line},
		{"model eval run --split train", 0, line},
		{"model eval run --data set -o json", 1, field},
		{"model calibrate run", 0, line},
		{"model predict run photos/0/0.png --data set", 1, ""},
		{"data sample set -o sample.png -o json", 1, field},
		{"data check set", 0, line},
	} {
		code, stdout, stderr := ran(t, strings.Fields(c.args)...)
		stdout = strings.ReplaceAll(stdout, `\\`, `\`)
		for _, text := range []string{`one\x1b doubt`, "another doubt"} {
			repeated := c.inResult == "" || strings.Count(stdout, c.inResult+text) == 1
			if code != 0 || strings.Count("\n"+stderr, line+text) != c.onStderr || !repeated {
				t.Errorf("%s exits with %d; want %q %d times on stderr, and after %q on stdout:\n%s%s", c.args, code, text, c.onStderr, c.inResult, stderr, stdout)
			}
		}
	}
	// A caution about the settings travels too, also without a data set.
	says(t, 0, "job submit --freeze backbone --epochs 1 -o json --addr "+cluster.Addresses(), `"kind": "frozen_random_layers"`, `"weight": "caution", "from_inputs": true`)
	says(t, 0, "job status run", "doubt. If so, import the set again with `--exclude x`")
}
