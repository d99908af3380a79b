package core

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/bounded"
	"convoy/internal/text/printable"
)

// warningsFile is the file of an imported set that has the warnings of its import. Like the names,
// they are not part of the content.
const warningsFile = "warnings.json"

type storedWarning struct {
	Finding string         `json:"finding"`
	Choices []storedChoice `json:"choices"`
	// Imports of earlier releases lack these.
	Name   string        `json:"name"`
	Weight notice.Weight `json:"weight"`
	Remedy string        `json:"remedy,omitempty"`
}

type storedChoice struct {
	Meaning string            `json:"meaning"`
	Flags   map[string]string `json:"flags"`
}

func (s sharder) writeWarnings(to Destination) error {
	told := toldBy(s.files)
	if len(told.Warnings) == 0 {
		return nil
	}
	b, err := json.Marshal(lists.Map(told.Warnings, func(w Warning) storedWarning {
		n := w.Plain()
		return storedWarning{w.Finding, lists.Map(w.Afterwards().Choices, storedChoiceOf), n.Name, n.Weight, n.Remedy}
	}))
	if err != nil {
		return err
	}
	return to.Put(warningsFile, b)
}

func storedChoiceOf(c reading.Choice) storedChoice {
	stored := storedChoice{c.Meaning, map[string]string{}}
	for _, f := range c.Add.Fields() {
		if *f.Value != "" {
			stored.Flags[f.Flag] = *f.Value
		}
	}
	return stored
}

func (stored storedChoice) choice() reading.Choice {
	c := reading.Choice{Meaning: stored.Meaning}
	for _, f := range c.Add.Fields() {
		*f.Value = stored.Flags[f.Flag]
	}
	return c
}

// readWarnings gives an imported set the warnings of its import, if there were any.
func (s *Set) readWarnings(from fs.FS, dir string) error {
	path := filepath.Join(dir, warningsFile)
	b, err := bounded.ReadFS(from, path, bounded.Large())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	var stored []storedWarning
	if json.Unmarshal(b, &stored) != nil {
		return fmt.Errorf("the list of warnings %s is damaged: remove it, or import the data set again", path)
	}
	s.Warnings = lists.Map(stored, func(w storedWarning) Warning {
		read := reading.WarningOf(notice.Notice{Name: printable.Text(w.Name), Weight: w.Weight, Text: w.Finding, Remedy: w.Remedy}, lists.Map(w.Choices, storedChoice.choice)...)
		read.Imported = true
		return read
	})
	return nil
}
