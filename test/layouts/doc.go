// Package layouts judges how data sets are read. A seeded generator lays out sets as people and
// programs do, and knows their true labels and splits. Each layout exists with real words, and with
// nonsense in place of every undocumented word.
//
// A set is read, or stops the command. The tests demand that:
//
//   - a plain layout is read correctly without flags or warnings, and only a suspicious one may stop;
//   - no layout is misread without a stop;
//   - every offer works after it has passed through a shell, and a few offers lead to the truth.
//
// They never demand the impossible. If a layout has the structure of a plain one and no documented
// word tells them apart, the plain one counts as suspicious. Splits that look like an attribute or like
// storage may be merged: all labels are then right, and Convoy draws a split of its own. Labels in file names,
// as in anna/cat_1.png, look like the cameras in cat/dsc_1.png, so a note that offers them is enough.
//
// Negative seeds give tables with a row for each patient, whose numbers also fit a counter.
//
// `make layouts` tries 5,000 seeds, and testdata/known_faults.txt lists the faults that remain.
// To look at the files of seed 17, run:
//
//	go test -tags long ./test/layouts -first 17 -layouts 1 -keep FOLDER
package layouts
