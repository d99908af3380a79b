//go:build long

package resolutions

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"convoy/internal/notice"
	"convoy/internal/prepare"
	"convoy/job"
)

// A report collects the text of one seed. Its lines have three kinds. Lines that begin with # describe the
// combination, and are in no hash. Lines of origins and notices are in the second hash, and all others
// are in the first.
type report struct {
	root string // is replaced in all paths

	all, jobs, notes strings.Builder
	refused          bool // an entry point has returned an error
}

func (r *report) text() string { return r.all.String() }

// hashes returns one hash of the jobs and errors, and one of the origins and notices.
func (r *report) hashes() string {
	jobs, notes := sha256.Sum256([]byte(r.jobs.String())), sha256.Sum256([]byte(r.notes.String()))
	return fmt.Sprintf("%x %x", jobs[:4], notes[:4])
}

func (r *report) describe(format string, args ...any) {
	for line := range strings.Lines(fmt.Sprintf(format, args...)) {
		r.all.WriteString("# " + strings.TrimSuffix(line, "\n") + "\n")
	}
}

// result adds a line that belongs to the job.
func (r *report) result(format string, args ...any) { r.add(&r.jobs, format, args) }

// remark adds a line that belongs to the origins and notices.
func (r *report) remark(format string, args ...any) { r.add(&r.notes, format, args) }

func (r *report) add(part *strings.Builder, format string, args []any) {
	line := strings.TrimSuffix(portable(fmt.Sprintf(format, args...), r.root), "\n") + "\n"
	part.WriteString(line)
	r.all.WriteString(line)
}

func (r *report) notice(n notice.Notice) {
	r.remark("notice %s (%s): %s | %s", n.Name, n.Weight, n.Text, n.Remedy)
}

func (r *report) notices(all notice.List) {
	for _, n := range all {
		r.notice(n)
	}
}

// failed adds an error unless it is nil, and reports whether it did.
func (r *report) failed(err error) bool {
	if err != nil {
		r.refused = true
		r.result("error: %v", err)
	}
	return err != nil
}

// file adds a job file, and the origins of those of its values that are not general defaults.
func (r *report) file(f job.File) {
	r.result("%s", f.YAML())
	for _, v := range f.Values() {
		if v.Origin != job.OriginDefault {
			r.remark("origin %s: %s=%s", v.Origin, v.Key, v.Value)
		}
	}
}

// resolved adds a complete job file and its recipe.
func (r *report) resolved(f job.File, recipe job.Recipe) {
	r.file(f)
	r.result("recipe %s", recipe.Hash())
	if loaded := f.Weights.Loaded; loaded != (job.Loaded{}) {
		r.result("weights are loaded for this recipe: %t", loaded.For == recipe.LoadedFor())
	}
}

// prepared adds a job with its folds, and the cautions that it would be submitted with.
func (r *report) prepared(j prepare.Job) {
	r.resolved(j.File, j.Recipe)
	r.result("uploads initial weights: %t, a teacher: %t", j.Initial != nil, j.Teacher != nil)
	for _, n := range j.Cautions {
		r.remark("caution %s", n.Name)
	}
	for i, fold := range j.Folds {
		r.result("fold %d:\n%srecipe %s", i+1, fold.File.YAML(), fold.Recipe.Hash())
	}
}

var (
	// loadedFor matches the value of model.loaded.for, which is a digest of the weights' path among other things.
	loadedFor = regexp.MustCompile(`(for: |model\.loaded\.for=)"?[0-9a-f]{16}"?`)
	// quotedWord matches the words that need quotes on some machines: paths in the workspace, and a list of columns.
	quotedWord  = regexp.MustCompile(`["'](\$ROOT[\w./@-]*|size,age)["']`)
	backslashes = regexp.MustCompile(`\\+`)
)

// portable removes from a text all that depends on the path of the workspace, or on the operating system.
func portable(text, root string) string {
	text = loadedFor.ReplaceAllString(text, "${1}CHECKSUM")
	text = backslashes.ReplaceAllString(text, "/")
	text = strings.ReplaceAll(text, filepath.ToSlash(root), "$ROOT")
	text = strings.ReplaceAll(text, "go run ./cmd/coordinator", "coordinator") // Advice follows how the test was started.
	return quotedWord.ReplaceAllString(text, "$1")
}
