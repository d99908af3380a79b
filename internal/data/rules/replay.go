package rules

import (
	"context"
	"errors"
	"fmt"

	"convoy/internal/job/reading"
	"convoy/internal/lists"
)

// A run's job file must give the same examples for good, even if the rules change. So it names the
// source of its labels, unless replay finds that. Where a table has several meanings, it gets the
// assumed one. This file must keep its results.

func (e *evidence) byRecord(ctx context.Context) (*listing, error) {
	if !e.o.Recorded || e.o.NamesSources() {
		return nil, nil
	}
	s, err := e.replay(ctx)
	if err != nil { // the files have changed
		return nil, nil
	} else if e.o.AsksForGroups() { // any table may have the column
		err = e.gather(ctx)
	}
	return s, err
}

// replay reads class folders, or else the tables with usual names, as releases 1 to 3 did.
func (v *inventory) replay(ctx context.Context) (*listing, error) {
	var unlabelled noTables
	if v.o.AsksForTable() || !v.replaysFolders() {
		if s, err := v.reader().read(ctx, v.usualTables()...); !errors.As(err, &unlabelled) || v.o.AsksForTable() {
			return s, err
		}
	}
	s, err := v.listFolders()
	if err == nil || reading.IsAmbiguity(err) {
		return s, err
	} else if unlabelled.error != nil {
		err = fmt.Errorf("%w. Without a table: %w", unlabelled, err)
	}
	return nil, explainFolder(v.at, err)
}

// replaysFolders reports whether replay ignores the tables.
func (v *inventory) replaysFolders() bool {
	if len(v.splitFolders) > 0 || len(v.usualTables()) == 0 {
		return true
	}
	o := v.o.Options
	o.Whole = false // which takes any folder of images for a class
	l, err := findLayout(v.at, v.top, o)
	return err == nil && !l.pastImages && !l.unclear
}

// replayedTables returns the tables that replay takes if it takes any.
func (v *inventory) replayedTables(tables []*surveyed) (taken []*surveyed) {
	l := v.reader()
	for _, t := range tables {
		if t.usual && l.displaced(t.labelTable) == "" && (len(taken) == 0 || t.suits(taken[0])) {
			l.take(t.labelTable)
			taken = append(taken, t)
		}
	}
	return taken
}

// replayedRival returns the table that a run has read among equally likely ones, or nil. Releases 1 to 8 took the
// first with a usual name. A job file that names the sources of its splits gets here instead of to replay.
func (e *evidence) replayedRival(rivals []*tableReading, lead *tableReading) *tableReading {
	return lists.Find(rivals, func(r *tableReading) bool { return e.o.Recorded && r.usual && r.claim == lead.claim })
}

// assumed returns the flags with which reading goes on after an ambiguity, if it does.
func assumed(ambiguity *reading.Ambiguity, recorded bool) (flags reading.Reading, goesOn bool) {
	choice := ambiguity.Assumed()
	return choice.Add, choice.Assumed && (recorded || !ambiguity.Stops)
}
