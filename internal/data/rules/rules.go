package rules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/job"
)

// A rule returns a reading, or an error that stops the command. It returns neither if it does not apply.
type rule struct {
	name   string
	decide func(e *evidence, ctx context.Context) (*listing, error)
}

// rulesWithoutEvidence is the number of first rules that may decide before every table has been read.
const rulesWithoutEvidence = 3

// rules say where the labels are. The first that applies decides. Each has an example in rules_test.go.
var rules = []rule{
	// The user knows best: --labels a.csv.
	{"flags", (*evidence).byFlags},
	// A run gets the same examples again: its job.yaml.
	{"record", (*evidence).byRecord},
	// Without image files, only tables can hold the images: train.parquet.
	{"images in tables", (*evidence).byEmbedded},
	// Sibling folders with the same subfolders are splits, storage or classes, so a table or the user
	// must say which: treino/cat, treino/dog, teste/cat, teste/dog.
	{"same subfolders", (*evidence).bySubfolders},
	// A table that repeats the folders confirms them: cat/1.png, and the row 1.png,cat.
	{"agreeing table", (*evidence).byAgreement},
	// Folders that do not divide a table's images are not their classes: docs/logo.png, src/1.png, a.csv.
	{"repository", (*evidence).byRepository},
	// Folders whose names differ only in a number store the images that a table labels: part1, part2, a.csv.
	// Classes may be numbered too, so the table must declare labels, or the folders be named like storage.
	{"storage", (*evidence).byStorage},
	// Folders that repeat the splits of the tables are not classes: treino/1.png, treino.csv, test/2.png, test.csv.
	{"folders of the tables' splits", (*evidence).bySplitFolders},
	// A table that declares other labels is a second reading: anna/1.png, and 1.png,cat under file,label.
	{"declared labels", (*evidence).byDeclaration},
	// Other folders of images are classes, as for torchvision: cat/1.png, dog/2.png.
	{"class folders", (*evidence).byFolders},
	// Without class folders, a table has the labels: images/1.png, a.csv.
	{"tables", (*evidence).byTables},
	// Without either, only the file names are left, and the user says which part: cat.1.png, dog.2.png.
	{"file names", (*evidence).byNames},
}

// decide applies the rules.
func (v *inventory) decide(ctx context.Context) (*listing, error) {
	e := &evidence{inventory: v}
	for i, r := range rules {
		if i == rulesWithoutEvidence {
			if err := e.gather(ctx); err != nil {
				return nil, err
			}
		}
		v.rule = r.name
		s, err := r.decide(e, ctx)
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return nil, err
		} else if s != nil {
			s.evidence = e
			return s, nil
		}
	}
	return nil, errors.New("no rule applies") // byNames always does
}

func (e *evidence) byFlags(ctx context.Context) (*listing, error) {
	o := e.o
	if e.at.Named != "" && o.Table.Path == "" {
		return e.reader(e.at.Named).read(ctx, e.at.Named)
	} else if !e.sourceChosen() {
		return nil, e.list(ctx)
	}
	switch err := e.gather(ctx); {
	case err != nil:
		return nil, err
	case o.TargetInPaths():
		return e.readPathTargets()
	case o.Layout.LabelPattern != "":
		return e.readPattern(o.Layout.LabelPattern)
	case o.AsksForFolders():
		return e.folders, e.noFolders
	case isEnding(o.Table.Path):
		return e.readSidecars(ctx, o.Table.Path)
	}
	return e.readNamed(ctx)
}

func (e *evidence) byEmbedded(ctx context.Context) (*listing, error) {
	if e.top.Total > 0 {
		return nil, nil
	}
	s, err := e.replay(ctx)
	if err == nil && len(s.tables) < len(e.usualTables()) { // the others may be splits
		err = e.gather(ctx)
	}
	return s, err
}

func (e *evidence) bySubfolders(ctx context.Context) (*listing, error) {
	if e.folders == nil {
		return nil, nil
	}
	table, ambiguity := e.rival(), e.suspectLevels()
	if table != nil && (e.folders.unclear || ambiguity != nil) {
		inner := e.byFolder.ownFolders()
		agrees := table.relate(e.byFolder) >= renamed || table.relate(inner) >= renamed
		bothStore := e.areStorage(e.byFolder) && e.areStorage(inner)
		if agrees || bothStore || table.claim == declared {
			return e.readTable(ctx, table)
		}
	}
	if ambiguity == nil || e.o.Recorded {
		return nil, nil
	}
	ambiguity.Choices = append(ambiguity.Choices, e.tableChoices()...)
	return nil, ambiguity
}

func (e *evidence) byAgreement(ctx context.Context) (*listing, error) {
	rival := e.rival()
	if e.folders == nil || rival == nil {
		return nil, nil
	}
	table := lists.Find(e.readings, func(r *tableReading) bool {
		least := renamed
		if len(r.views) > 1 && e.areStorage(e.byFolder) { // one of its columns may number the storage
			least = same
		}
		return r.relate(e.byFolder) >= least && r.claim == rival.claim && !minor(r.size, rival.size)
	})
	switch {
	case table == nil:
		return nil, nil
	case table.usual && !e.replaysFolders(): // its order of the examples is released
		return e.readTable(ctx, table)
	}
	return e.byFolders(ctx)
}

func (e *evidence) byRepository(ctx context.Context) (*listing, error) {
	if table := e.rival(); e.folders == nil || table == nil || !e.inRepository(table) {
		return nil, nil
	}
	return e.byTables(ctx)
}

// inRepository reports whether the folders do not divide the images of a table.
func (e *evidence) inRepository(table *tableReading) bool {
	holders := e.byFolder.within(table.views[0].view)
	largest := slices.Max(slices.Collect(maps.Values(e.byFolder.counts())))
	others := len(e.byFolder) - largest
	if table.claim < declared { // a small class is likelier
		others *= 4
	}
	othersAreFigures := minor(others, table.size) || e.areStorage(holders)
	hasClassFolders := table.claim < declared && table.differsFromFolders() && !e.areStorage(holders.ownFolders())
	inOneFolder := len(holders.counts()) == 1 && othersAreFigures && !hasClassFolders
	return inOneFolder || minor(len(e.byFolder), table.size)
}

func (e *evidence) byStorage(ctx context.Context) (*listing, error) {
	table := e.rival()
	if e.folders == nil || table == nil || table.corrects(e.byFolder) {
		return nil, nil
	}
	holders := e.byFolder.within(table.views[0].view)
	if len(holders.counts()) < 2 || !e.areStorage(holders) {
		return nil, nil
	}
	// grade1 and grade2 are classes, and splits repeat classes far more often than storage.
	if named := holders.namedLikeStorage() && e.folders.TestFolder == ""; table.claim < declared && !named && !e.areShards() {
		return nil, nil
	}
	s, err := e.byTables(ctx)
	ambiguity, is := errors.AsType[*reading.Ambiguity](err)
	switch {
	case !is || table.claim == declared:
		return s, err
	case holders.areSingleWords(): // camera and drive may be classes, and the table has no clearer ones
		return nil, nil
	}
	return nil, &reading.Ambiguity{Question: table.fileNames() + ": " + ambiguity.Question, Choices: append(ambiguity.Choices, foldersAreClasses)}
}

func (e *evidence) bySplitFolders(ctx context.Context) (*listing, error) {
	table := e.rival()
	if e.folders == nil || table == nil {
		return nil, nil
	}
	if splits := table.splits(); len(splits.counts()) < 2 || splits.relate(e.byFolder) < renamed {
		return nil, nil
	}
	return e.byTables(ctx)
}

func (e *evidence) byDeclaration(context.Context) (*listing, error) {
	table := e.rival()
	if e.folders == nil || table == nil || table.claim != declared || table.corrects(e.byFolder) || table.relate(e.byFolder) == disjoint {
		return nil, nil
	}
	choices := slices.Concat(e.tableChoices(), []reading.Choice{foldersAreClasses}, e.folders.withSplits(e.choices(table)[0]))
	return nil, &reading.Ambiguity{Question: fmt.Sprintf("the folders of %s and %s give the images different labels", e.at.Path, table.fileNames()), Choices: choices}
}

func (e *evidence) byFolders(context.Context) (*listing, error) {
	if e.folders != nil && !e.replaysFolders() {
		e.folders.recorded = job.TableNone
	}
	return e.folders, nil
}

func (e *evidence) byTables(ctx context.Context) (*listing, error) {
	if len(e.readings) == 0 {
		return nil, nil
	}
	lead := e.readings[0]
	if lead.claim < plausible && len(e.namePatterns(nil)) > 0 {
		return nil, nil
	}
	rivals := lists.Where(e.readings, func(r *tableReading) bool { return r == lead || r.rivals(lead) })
	if len(rivals) == 1 {
		return e.readTable(ctx, lead)
	} else if recorded := e.replayedRival(rivals, lead); recorded != nil {
		return e.readTable(ctx, recorded)
	}
	question := fmt.Sprintf("the tables in %s give the images different labels or splits", e.at.Path)
	if first := lead.tables[0].labelTable; len(first.Labels) > 0 {
		if d := e.compare(ctx, []*labelTable{first}, besides(rivals, lead)[0].tables[0]); d.differ > 0 {
			question += fmt.Sprintf(". Compared with %s, %s", first.path, d)
		}
	}
	return nil, &reading.Ambiguity{Question: question, Choices: e.tableChoices()}
}

func (e *evidence) byNames(ctx context.Context) (*listing, error) {
	s, err := e.replay(ctx) // which says what the folders and the tables lack
	found := e.namePatterns(nil)
	hasOtherLabels := err == nil || reading.IsAmbiguity(err) || len(e.readings) > 0
	if len(found) == 0 && hasOtherLabels {
		return s, err
	}
	var choices []reading.Choice
	if e.namesMayLabel() {
		choices = e.nameOffers(found)
	}
	if choices = append(choices, e.tableChoices()...); len(choices) == 0 {
		return s, err
	}
	if err == nil || reading.IsAmbiguity(err) {
		err = cmp.Or(e.noFolders, errors.New("no table clearly has the labels"))
	}
	return nil, &reading.Ambiguity{Question: fmt.Sprintf("%v. But the file names may hold the labels", err), Choices: choices}
}

// namesMayLabel reports whether the flags allow labels from the file names. With --target-column, the set must have
// neither tables nor class folders.
func (e *evidence) namesMayLabel() bool {
	if e.o.Table.TargetColumn == "" {
		return !e.o.AsksForTable() || len(e.readings) > 0
	}
	_, noFolders := e.listFolders()
	return noFolders != nil && len(e.surveyed) == 0
}
