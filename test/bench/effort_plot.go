package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/formats/picture"
	"convoy/internal/lab"
)

// plotted are the lines of the plot, each with the program and the start of the recipe that its rows have.
var plotted = []struct{ name, program, recipe string }{
	{"Convoy, --effort 1 to 4", byConvoy, "`--effort"},
	{"Convoy's defaults", byConvoy, defaultsLabel},
	{"PyTorch, the recipes of --effort", byPyTorch, "`--effort"},
	{"PyTorch, the usual recipe", byPyTorch, usualLabel},
}

// writeEffortPlot draws accuracy against CPU time, with a panel for each data set.
func (f folder) writeEffortPlot() error {
	records, err := f.records(effortPart())
	if err != nil || len(records) == 0 {
		return err
	}
	sheet := picture.Scaling{
		Title: "Test accuracy against training time, from scratch", Unit: "CPU seconds (logarithmic)",
		Lines: []string{"Points are medians. Bars span the seeds."},
	}
	for _, record := range records {
		r := record.Rows[0]
		if title := r.Labels[0] + ", %"; len(sheet.Panels) == 0 || sheet.Panels[len(sheet.Panels)-1].Title != title {
			sheet.Panels = append(sheet.Panels, picture.Panel{Title: title, Measured: true, Series: make([]picture.Series, len(plotted))})
		}
		addPoint(sheet.Panels[len(sheet.Panels)-1].Series, r)
	}
	svg, err := sheet.Encode("svg")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(string(f), effortPage+".svg"), svg, 0o644)
}

// addPoint adds a row to its line. A job for several machines has none.
func addPoint(all []picture.Series, r row) {
	program, recipe, accuracy := r.Labels[1], r.Labels[2], r.Figures["accuracy"]
	for i, line := range plotted {
		s := &all[i]
		s.Name = line.name
		if program == line.program && strings.HasPrefix(recipe, line.recipe) && !strings.Contains(recipe, "--plan-for") {
			s.Points = append(s.Points, picture.Point{X: lab.Median(r.Figures["seconds"]), Y: lab.Median(accuracy)})
			s.Low, s.High = append(s.Low, slices.Min(accuracy)), append(s.High, slices.Max(accuracy))
		}
	}
}
