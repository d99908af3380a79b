package data

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/data/dataset"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/audience"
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
	photos := readerOf(ctx, "noise", datafiles.Write(t, datafiles.NoisyPhotos(20)))
	masks := reading.Choice{Meaning: "they are masks", Add: reading.Reading{Layout: job.Layout{Exclude: "*_m.png"}}}
	warned := func(o dataset.Options) (dataset.Set, error) {
		files, err := photos(o)
		files.Warnings = []core.Warning{{Finding: "images come in pairs", Choices: []reading.Choice{masks, {Meaning: "all is well", Assumed: true}}}}
		files.Notes.Add(notice.Gravef("lost", "labels are lost").Advise("find them"))
		return files, err
	}
	out, err := core.NewStagedFolder(to, audience.Everyone)
	check(err)
	_, err = core.WriteFiles(ctx, "noise", warned, out, Options{Height: 8, Width: 8})
	check(err)

	const remedy = "they are masks, import the set again with `--exclude "
	want := []string{"images come in pairs. If " + remedy + masks.Add.String()[len("--exclude "):] + "`", "labels are lost: find them"}
	set, err := Open("noise", to)
	check(err)
	divided, err := set.WithValidation(ctx, job.ValidationUnit/4, nil)
	check(err)
	for _, got := range []*Set{set, divided} {
		if lines := lists.Map(got.Warnings, core.Warning.String); !slices.Equal(lines, want) || got.Warnings[1].Notice() != notice.Gravef("lost", "labels are lost").Advise("find them") {
			t.Errorf("with %d validation examples: warnings %q, want %q", got.Manifest.Val, lines, want)
		}
	}
	found, err := Examine(ctx, "noise", to, Options{})
	check(err)
	if f := lists.Find(found.Findings, func(f core.Finding) bool { return f.Kind == reading.Ambiguous }); f.Serious || f.Remedy != set.Warnings[0].Remedy() {
		t.Errorf("finding %+v", f)
	}

	check(os.WriteFile(filepath.Join(to, "warnings.json"), []byte("[{"), 0o644))
	_, err = Open("noise", to)
	datafiles.CheckError(t, err, []string{"warnings.json", "is damaged: remove it"})
}
