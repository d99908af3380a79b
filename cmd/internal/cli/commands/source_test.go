package commands

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/cmd/internal/cli/inputs"
	"convoy/internal/runs"
)

// dryRun resolves a job file with `job submit --dry-run -o json`.
func dryRun(t *testing.T, args ...string) (inputs.DryRunJSON, error) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	err := run(t.Context(), append([]string{"job", "submit", "--dry-run", "-o", "json"}, args...), &stdout, &stderr)
	var d inputs.DryRunJSON
	if err == nil {
		err = json.Unmarshal(stdout.Bytes(), &d)
	}
	return d, err
}

// The folder that is named is what a job trains on, however it is named.
func TestDataThatIsNamed(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("SETS", home)
	t.Chdir(t.TempDir())
	for _, dir := range []string{"Pets 2", "jobs/beside", filepath.Join(home, "at home")} {
		if err := writeIDX(dir, 70, 30); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct{ file, set, data string }{
		"only a folder":            {"data: {dir: Pets 2}", "", "pets-2"},
		"flag in place of digits":  {"data: digits", "data.dir=Pets 2", "pets-2"},
		"name that is a folder":    {"data: Pets 2", "", "pets-2"},
		"own name":                 {"data: {name: mine, dir: Pets 2}", "", "mine"},
		"own name in capitals":     {"data: {name: My Set_1, dir: Pets 2}", "", "my-set-1"},
		"beside the job file":      {"data: {dir: beside}", "", "beside"},
		"name beside the job file": {"data: beside", "", "beside"},
		"home":                     {"data: {dir: ~/at home}", "", "at-home"},
		"variable":                 {"data: {dir: $SETS/at home}", "", "at-home"},
		"flag with home":           {"data: digits", "data.dir=~/at home", "at-home"},
		"built in":                 {"data: Digits", "", "digits"},
	} {
		path := filepath.Join("jobs", "x.yaml")
		if err := os.WriteFile(path, []byte("model: lenet-relu\n"+c.file+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		args := []string{path}
		if c.set != "" {
			args = append(args, "--set", c.set)
		}
		got, err := dryRun(t, args...)
		if err != nil || got.Data != c.data {
			t.Errorf("%s: data set %q, %v, want %q", name, got.Data, err, c.data)
			continue
		}
		want := runs.DataJSON{Data: c.data, Classes: 10, TrainExamples: 70, TestExamples: 30, TestSource: "the set's own"}
		if c.data != "digits" && got.DataJSON != want {
			t.Errorf("%s: %+v, want %+v", name, got.DataJSON, want)
		}
	}
	for file, want := range map[string]string{
		"data: {name: digits, dir: Pets 2}": "x.yaml:2:27: data set \"digits\" is built in and has no folder",
		"data: {dir: gone}":                 "/gone and no ",
	} {
		if err := os.WriteFile("jobs/x.yaml", []byte("model: lenet-relu\n"+file+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := dryRun(t, "jobs/x.yaml"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", file, err, want)
		}
	}
}
