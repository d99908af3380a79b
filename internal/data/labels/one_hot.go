package labels

import (
	"slices"

	"convoy/internal/data/sheet"
	"convoy/internal/lists"
)

// OneHot returns a column for each class if Choose would take only some of these, because a class is called
// Y or "missing label". Otherwise it returns nil.
func OneHot(free Columns) Columns {
	free = withCells(free)
	found := likeliest(free)
	if len(found) == 0 || !isMarks(found[0]) {
		return nil
	}
	return lists.Find(free.oneHotRuns(), func(run Columns) bool {
		return len(run) > len(found) && found.all(func(c *sheet.Column) bool { return slices.Contains(run, c) })
	})
}

// oneHotRuns returns the runs of three or more columns of marks in which no row has two yeses, and nearly
// every row has one. Other columns may stand between them.
func (cs Columns) oneHotRuns() (runs []Columns) {
	marks := lists.Where(cs, saysYesOrNo)
	if len(marks) < 3 {
		return nil
	}
	rows := len(marks[0].Cells)
	owner, yeses := slices.Repeat([]int{-1}, rows), make([]int, len(marks)) // the last column with a row's yes
	first, covered, used, grows := 0, 0, 0, false
	for i, c := range marks {
		isYes, start := lists.Map(c.Values, IsYes), first
		for row, cell := range c.Cells {
			if isYes[cell] {
				start, owner[row] = max(start, owner[row]+1), i
				yeses[i]++
			}
		}
		covered, used = covered+yeses[i], used+min(yeses[i], 1)
		for ; first < start; first++ {
			covered, used, grows = covered-yeses[first], used-min(yeses[first], 1), false
		}
		if used < 3 || 10*covered < 9*rows {
			continue
		} else if grows {
			runs = runs[:len(runs)-1]
		}
		runs, grows = append(runs, marks[first:i+1]), true
	}
	return runs
}

// areOneHot reports whether each row has one yes.
func (cs Columns) areOneHot() bool {
	for row := range cs[0].Cells {
		if len(lists.Where(cs, func(c *sheet.Column) bool { return markOf(c.Cell(row)) == yes })) != 1 {
			return false
		}
	}
	return true
}
