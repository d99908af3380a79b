package corrections

import (
	"context"
	"path"
	"slices"

	"convoy/internal/formats/csvout"
	"convoy/internal/lists"
	"convoy/internal/numeric/threads"
)

// A Move is a row that has followed its photo.
type Move struct{ From, To string }

// Follow gives each row with a Content to the one of a set's files that has it, so that Of, Rows and Put know
// a renamed or moved photo by its present path. It returns those moves, and the rows that are lost: their photo
// is not found, and another one has their path. Those apply to no image.
//
// A row whose file cannot be read, as in an imported set, keeps its path. Follow reads the files that rows name.
// If one is missing or differs, it also reads those of the same size.
func (t *Table) Follow(ctx context.Context, files []string, p *Photos) (moves []Move, lost []*Row, _ error) {
	rows := lists.Where(t.rows, func(r *Row) bool { return r.Content.known() && t.byFile[r.File] == r })
	if len(rows) == 0 || p == nil {
		return nil, nil, nil
	}
	byKey := make(map[string]string, len(files))
	for _, file := range files {
		byKey[Key(file)] = file
	}
	found := make([]Content, len(rows)) // at their paths
	err := threads.For(ctx, len(rows), len(rows), func(i int) error {
		if file, listed := byKey[rows[i].File]; listed {
			found[i] = p.Content(file)
		} else if info := p.stat(rows[i].File); info != nil && info.Size() == rows[i].Content.size {
			found[i] = rows[i].Content // it is no example, so reading it would change little
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	var displaced []*Row
	replaced := map[*Row]bool{}
	for i, r := range rows {
		if found[i] != r.Content {
			displaced, replaced[r] = append(displaced, r), found[i].known()
			delete(t.byFile, r.File)
		}
	}
	copies, err := p.find(ctx, files, displaced)
	var unmoved []*Row
	for _, r := range displaced {
		if file := t.heir(r, copies[r.Content]); file != "" {
			moves = append(moves, Move{r.File, file})
			r.File, t.byFile[Key(file)] = Key(file), r
			t.setCell(r, fileColumn, csvout.Path(t.scope.cellOf(file)))
		} else {
			unmoved = append(unmoved, r)
		}
	}
	for _, r := range unmoved {
		if replaced[r] {
			lost = append(lost, r)
		} else if t.byFile[r.File] == nil {
			t.byFile[r.File] = r
		}
	}
	if moves != nil { // a file may have only one row, and a repeated row would stay behind
		left := lists.Map(moves, func(m Move) string { return m.From })
		slices.Sort(left)
		t.rows = slices.DeleteFunc(t.rows, func(r *Row) bool {
			_, moved := slices.BinarySearch(left, r.File)
			own := t.byFile[r.File]
			return own != r && (own != nil || moved)
		})
	}
	return moves, lost, err
}

// heir chooses a row's photo among files with its content: one without a row, if possible of the same name.
func (t *Table) heir(r *Row, copies []string) (chosen string) {
	for _, file := range copies {
		if key := Key(file); t.byFile[key] == nil && (chosen == "" || path.Base(key) == path.Base(r.File)) {
			chosen = file
		}
	}
	return chosen
}

// find returns the files that may have the content of some rows, by their content.
func (p *Photos) find(ctx context.Context, files []string, rows []*Row) (map[Content][]string, error) {
	if len(rows) == 0 {
		return nil, nil
	}
	sizes := map[int64]bool{}
	for _, r := range rows {
		sizes[r.Content.size] = true
	}
	contents := make([]Content, len(files))
	err := threads.For(ctx, len(files), len(files), func(i int) error {
		if info := p.stat(files[i]); info != nil && sizes[info.Size()] {
			contents[i] = p.Content(files[i])
		}
		return nil
	})
	found := map[Content][]string{}
	for i, c := range contents {
		if c.known() {
			found[c] = append(found[c], files[i])
		}
	}
	return found, err
}
