package rules

import (
	"context"
	"errors"
	"slices"
)

// People keep a workbook beside their class folders or their CSV file, and the manual says that those have the
// labels then. So the rules first run without workbooks. These count only if that gives no set, or gives one
// whose classes are evidently storage.

// errSkipped is why the first run of the rules does not read a workbook.
var errSkipped = errors.New("a workbook is read only if nothing else has the labels, or --labels names it")

// findListed is find among the images of v.all.
func (v *inventory) findListed(ctx context.Context) (*listing, error) {
	if v.o.Table.Sheet != "" && v.o.AsksForTable() {
		return v.findOnce(ctx)
	}
	given := *v
	v.skipsWorkbooks = true
	s, err := v.findOnce(ctx)
	if !v.hasWorkbooks || ctx.Err() != nil {
		return s, err
	}
	if err == nil && s.Check(s.forDecoding(v.o).Options) == nil && !s.yieldsToWorkbook(ctx) {
		return s, ctx.Err()
	}
	*v = given
	return v.findOnce(ctx)
}

// yieldsToWorkbook reports whether a workbook shows that the classes of s are no classes. It adds the
// workbooks to the evidence, for warnings and for the column of groups.
func (s *listing) yieldsToWorkbook(ctx context.Context) bool {
	e := s.evidence
	if e == nil || !e.gathered {
		return false
	}
	e.skipsWorkbooks = false
	e.weighTables(ctx)
	table := e.rivalWorkbook(s)
	if table == nil {
		return false
	}
	return e.storeFor(table, s) || e.byFolder.namedLikeStorage() || table.claim == declared && e.inRepository(table)
}

// rivalWorkbook returns the workbooks that contradict the class folders of s, or nil.
func (e *evidence) rivalWorkbook(s *listing) *tableReading {
	byFolders := !e.o.Recorded && !e.sourceChosen() && len(s.tables) == 0 && e.folders != nil
	if table := e.rival(); byFolders && table != nil && table.inWorkbook() && !e.confirmsFolders() {
		return table
	}
	return nil
}

// storeFor reports whether the class folders of s may only store the files that workbooks name, as
// Base11 and Base12 do in Messidor. table may be nil. They are not read as classes without a question.
func (e *evidence) storeFor(table *tableReading, s *listing) bool {
	return table != nil && e.areStorage(e.byFolder) && len(e.naming(pathsOfTables(table.tables), s)) > 0
}

func (r *tableReading) inWorkbook() bool {
	return slices.ContainsFunc(r.tables, func(t *surveyed) bool { return t.inWorkbook() })
}
