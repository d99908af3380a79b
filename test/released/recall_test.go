//go:build released

package released

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"convoy/digest"
	"convoy/internal/formats/rundir"
)

// recall returns what a release does by itself, without this checkout's programs. That never
// changes, so the answer is kept once the test has passed, until a file of this package changes.
// Call it at most once in a test, and not for an answer that depends on the environment.
func recall[T any](t *testing.T, old *release, find func() T) (answer T) {
	t.Helper()
	sources, err := filepath.Glob("*.go")
	must(t, err)
	key := []byte(t.Name())
	for _, name := range sources {
		source, err := os.ReadFile(name)
		must(t, err)
		key = append(key, source...)
	}
	file := filepath.Join(old.cache, "answers", digest.Of(key).String())
	if kept, err := os.ReadFile(file); err == nil && json.Valid(kept) { // an interrupted run may have left half of it
		must(t, json.Unmarshal(kept, &answer))
		return answer
	}
	answer = find()
	text, err := json.Marshal(answer)
	must(t, err)
	t.Cleanup(func() {
		if !t.Failed() {
			must(t, os.MkdirAll(filepath.Dir(file), 0o700))
			must(t, os.WriteFile(file, text, 0o600))
		}
	})
	return answer
}

// trained is the outcome of a run.
type trained struct {
	Digest   string
	ModelSum string // SHA-256
}

// trainAlone recalls what the release trains in dir.
func trainAlone(t *testing.T, old *release, dir string, flags ...string) trained {
	t.Helper()
	return recall(t, old, func() trained {
		out := succeed(t, old.programs, "coordinator", dir, append([]string{"train", "--no-progress", "-o", "json", "--out", "alone"}, flags...)...)
		return trained{parse(t, out).Digest, fileSum(t, filepath.Join(dir, "alone", rundir.Model))}
	})
}
