// Package rules finds the labels and splits of image files, in the names of folders and files or in
// tables. Package decode makes a set of the resulting list.
//
// Structure decides, and words only advise. The list in rules.go chooses a reading, or stops with a
// reading.Ambiguity. The list in doubts.go looks for what else the files may mean. Every flag that
// either of them offers is tried first (offers.go). A run's job file is read by replay.go.
//
// Words cannot decide, because a class may be called fig and a test table prueba.csv. Where two
// layouts have the same structure, the user is asked, unless one is remote. The lists in words.go are
// documented conventions, or keep the readings of stored jobs.
//
// # Files
//
//	table_workbook.go  chooses the sheet of a workbook
//	workbooks_last.go  says when workbooks count
//	keys.go            finds a table's cells in the paths, if it has a row for each patient
//	table_cases.go     expands such a table to a row for each image
//	cases.go           offers that reading
//	places.go          finds other places in the paths that fit those cells
//	table_shares.go    divides a patient's images among several such tables
//	second_tables.go   compares the unused tables with the used ones
//	contrary.go        finds what speaks against a table
//	further.go         says when DICOM and other further formats are examples
//	path_targets.go    reads a regression target from the names of folders or files
//	path_numbers.go    offers that reading
//	widths.go          merges classes whose names differ only in Unicode width
//	left_out.go        says why images are not examples
//	label_origins.go   says which source has labelled an image
package rules
