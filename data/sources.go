package data

import (
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/arrays"
	"convoy/internal/formats/corrections"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/objects"
)

// Sources returns the folders and files from which the set in dir is read, including tables outside dir. Outputs
// inherit their permissions. Of o it uses Table and Layout.
func Sources(dir string, o Options) []string {
	all := []string{dir}
	if objects.IsAddress(dir) {
		return all
	}
	if arrays.IsTable(dir) || slices.Contains([]string{".json", ".jsonl", ".xlsx", ".xlsm", ".ods"}, strings.ToLower(filepath.Ext(dir))) {
		all = append(all, filepath.Dir(dir)) // the images lie beside their table
	}
	for _, given := range []string{o.Table.Path, o.Layout.TrainFrom, o.Layout.ValFrom, o.Layout.TestFrom} {
		for _, name := range append(strings.Split(given, ","), given) {
			if inner := filepath.Join(dir, name); !filepath.IsAbs(name) && rundir.Exists(inner) {
				all = append(all, inner)
			} else if objects.IsAddress(name) || rundir.Exists(name) { // otherwise it is in an archive
				all = append(all, name)
			}
		}
	}
	tables, _ := corrections.Around(dir, o.Layout.Corrections) // reading the set reports an error
	for _, t := range tables {
		all = append(all, t.Path)
	}
	return all
}
