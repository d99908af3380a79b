// Package layouts tests that a data set is never misread in silence. A seeded generator lays out sets
// as people and programs do, and knows their true labels. Each set must be read correctly, or stop
// with flags that read it correctly. `make layouts` tries 5,000.
//
// To look at the files of seed 17, run: go test ./internal/test/layouts -first 17 -layouts 1 -keep FOLDER
package layouts
