package layouts

import (
	"fmt"
	"slices"
)

// inCases lays out a table with a row for each patient, whose numbers also fit the counters of their images.
func (l *Layout) inCases() {
	l.hard = append(l.hard, "a row for each patient")
	form := pick(l, "patient_%02d/slice_%03d", "%d/%d", "scans/P%03d/t1/img%d", "images/case%d_frame%d", "images/%03d-%d", "s%d/IMG_%04[3]d")
	patients, eyes := 12+l.random.IntN(5), []string{""}
	if l.chance(4, &l.hard, "a table for each eye") {
		eyes = pick(l, []string{"_od", "_os"}, []string{"_left", "_right"})
	}
	absent, unlisted := l.someOf(patients, "patients without images"), l.someOf(patients, "patients without a row")
	fewest, spread := pick(l, 2, patients-2, patients, patients+3), pick(l, 1, 3)
	var names, others []string
	for k, eye := range eyes {
		rows := [][]string{{l.say("patient"), l.say("label")}}
		for p := 1; p <= patients; p++ {
			class := l.classes[(p+k*(p/5))%min(len(l.classes), 3)]
			if !slices.Contains(unlisted, p) {
				rows = append(rows, []string{fmt.Sprint(p), l.say(class)})
			}
			for i := 1; i <= fewest+noise(p, 9, spread) && !slices.Contains(absent, p); i++ {
				// The last verb prints nothing, and keeps Sprintf from reporting unused numbers.
				name := fmt.Sprintf(form+"%.0[4]s", p, i, 1+len(names)+len(others), "") + eye
				if slices.Contains(unlisted, p) {
					others = append(others, name+".png")
				} else {
					names, l.examples = append(names, name), append(l.examples, example{labels: []string{class}})
				}
			}
		}
		l.put("labels"+eye+".csv", csvOf(',', rows))
	}
	l.classes = l.classes[:min(len(l.classes), 3)]
	l.place(func(i int, _ example) string { return names[i] })
	for _, path := range others {
		l.addOther(path)
	}
}

// someOf returns one or two of the numbers from 1 to n in half of the layouts, and else none.
func (l *Layout) someOf(n int, trait string) []int {
	if !l.chance(2, &l.hard, trait) {
		return nil
	}
	return []int{1 + l.random.IntN(n), 1 + l.random.IntN(n)}
}
