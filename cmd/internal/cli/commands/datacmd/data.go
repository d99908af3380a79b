// Package datacmd implements the commands of `coordinator data`.
package datacmd

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/system/host"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job"
)

// Command returns `coordinator data`.
func Command() *cobra.Command {
	return cli.Group("data", "Fetch, import, check, show and delete data sets",
		`Training can read a data set from its own files. Importing the set decodes and
checks all images once, and writes shards that are named by their SHA-256. The
digest of the set's manifest is part of a job's recipe: the settings that
determine the model.`,
		checkCommand(), sampleCommand(), fetchCommand(), importCommand(), converterCommand(), verifyCommand(), remote.DataListCommand(), deleteCommand())
}

// ImportedJSON describes an imported set.
type ImportedJSON struct {
	runs.DataJSON
	Manifest    string        `json:"manifest"`
	ClassNames  []string      `json:"class_names"`
	Input       [3]int        `json:"input"`
	Mean        []float64     `json:"mean"`
	Deviation   []float64     `json:"deviation"`
	Shards      int           `json:"shard_count"`
	Bytes       int64         `json:"bytes"`
	ShorterSide int           `json:"shorter_side,omitempty"` // of the largest photos, if they keep their proportions
	Several     bool          `json:"several_labels,omitempty"`
	Spreads     []core.Spread `json:"target_spreads,omitempty"`
	Bands       string        `json:"bands,omitempty"`
	Intensity   string        `json:"intensity,omitempty"`
	Folder      string        `json:"folder"`
	Problems    []string      `json:"problems"` // files that were left out, or damaged shards
	Warnings    []string      `json:"warnings,omitempty"`
}

func importedOf(m data.Manifest, testFrom, folder string, problems []string) ImportedJSON {
	j := ImportedJSON{
		DataJSON: runs.AboutRecipe(m.ForRecipe()), Manifest: m.Digest().String(), ClassNames: m.ClassNames,
		Input: [3]int{m.Channels, m.Height, m.Width}, Shards: len(m.Shards), Bytes: m.Bytes(), Folder: folder, Problems: problems,
		ShorterSide: m.Photos.Side, Several: m.Target == job.TargetSeveral, Bands: m.Values.Bands.String(), Intensity: m.Values.Intensity.String(),
	}
	j.TestSource, j.Spreads = testFrom, m.Spreads()
	j.Mean, j.Deviation = m.Moments()
	return j
}

// printManifest describes a set in a table, and adds more rows.
func printManifest(w io.Writer, m data.Manifest, testFrom string, more [][]string) error {
	mean, deviation := m.Moments()
	test := strconv.Itoa(m.Test)
	if m.Validation != nil {
		test += ", " + testFrom
	} else {
		more = append([][]string{{"test from", testFrom}}, more...)
	}
	rows := [][]string{
		{"data set", m.Name},
		{"manifest", m.Digest().String()},
		{m.Kind().Noun(2), classesOf(w, m)},
	}
	for _, s := range m.Spreads() {
		rows = append(rows, []string{"target", printable.Text(s.String())})
	}
	rows = append(rows, []string{"images", imagesOf(m)})
	if bands := m.Values.Bands.String(); bands != "" {
		rows = append(rows, []string{"bands", bands})
	}
	if window := m.Values.Intensity.String(); window != "" {
		rows = append(rows, []string{"intensity", window})
	}
	rows = append(rows, []string{"train", strconv.Itoa(m.Train)})
	if m.Val > 0 {
		rows = append(rows, []string{"validation", strconv.Itoa(m.Val) + ", " + m.ValFrom()})
	}
	rows = append(rows, [][]string{
		{"test", test},
		{"mean", perChannel(mean)},
		{"deviation", perChannel(deviation)},
		{"shards", fmt.Sprintf("%d, %s", len(m.Shards), host.Bytes(m.Bytes()))},
	}...)
	return layout.Pairs(w, append(rows, more...))
}

// imagesOf describes the shape of a set's images.
func imagesOf(m data.Manifest) string {
	shape := fmt.Sprintf("%d×%d×%d", m.Channels, m.Height, m.Width)
	if m.HasPhotos() {
		return fmt.Sprintf("photos for %s, shorter side at most %d", shape, m.Photos.Side)
	}
	return shape
}

// classesOf returns the number of classes and the names of the first ones.
func classesOf(w io.Writer, m data.Manifest) string {
	count := strconv.Itoa(m.Classes) + text.If(len(m.LabelSets) > 0, ", several for an image")
	if len(m.ClassNames) == 0 {
		return count
	}
	return fmt.Sprintf("%s: %s", count, printable.Text(lists.First(layout.Abridged(m.ClassNames, cli.CellRoom(w)), 10)))
}

// labelText joins the classes or the values of an example.
func labelText(classes, values []string) string {
	const shownValues = 4
	return cmp.Or(strings.Join(classes, ", "), lists.First(values, shownValues), "no class")
}

func perChannel(values []float64) string {
	text := lists.Map(values, func(v float64) string { return strconv.FormatFloat(v, 'f', 4, 64) })
	return strings.Join(text, " ")
}
