package data

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"convoy/data/internal/store"
	"convoy/internal/jobs/reading"
	"convoy/internal/lists"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

func TestImportedSetKeepsItsWarnings(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, to := t.Context(), filepath.Join(t.TempDir(), "set")
	s, err := openSource(ctx, "noise", datafiles.Write(t, datafiles.NoisyPhotos(20)), Options{Height: 8, Width: 8})
	check(err)
	masks := reading.Choice{Meaning: "they are masks", Add: reading.Reading{Layout: job.Layout{Exclude: "*_m.png"}}}
	s.files.Warnings = []Warning{{Finding: "images come in pairs", Choices: []reading.Choice{masks}}}
	out, err := newStagedFolder(to)
	check(err)
	m, err := s.write(ctx, out)
	check(err)
	check(out.Finish(storedName(store.Manifests, m.Digest()), m.Canonical()))

	const remedy = "they are masks, import the set again with `--exclude "
	want := []string{"images come in pairs. If " + remedy + masks.Add.String()[len("--exclude "):] + "`"}
	set, err := Open("noise", to)
	check(err)
	divided, err := set.WithValidation(ctx, job.ValidationUnit/4, nil)
	check(err)
	for _, got := range []*Set{set, divided} {
		if lines := lists.Map(got.Warnings, Warning.String); !slices.Equal(lines, want) {
			t.Errorf("with %d validation examples: warnings %q, want %q", got.Manifest.Val, lines, want)
		}
	}
	found, err := Examine(ctx, "noise", to, Options{})
	check(err)
	if f := lists.Find(found.Findings, func(f Finding) bool { return f.Kind == FoundAmbiguous }); f.Serious || f.Remedy != set.Warnings[0].Remedy() {
		t.Errorf("finding %+v", f)
	}

	check(os.WriteFile(filepath.Join(to, warningsFile), []byte("[{"), 0o644))
	_, err = Open("noise", to)
	datafiles.CheckError(t, err, []string{warningsFile, "is damaged: remove it"})
}
