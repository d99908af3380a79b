// Package released holds the tests that compare this checkout with the releases: what they offered
// keeps working, and what they stored opens. They need the build tag released: make released.
//
// What a release does by itself never changes. So its answers and the files that it stored are
// recorded in testdata/recorded, with an archive for each release and test. Its schema, its .proto
// files and its Python package are read from Git. The other tests need a release's programs, because
// they run them beside this checkout's, or because their files are too large to commit. They build
// only the newest release, and report the older ones as skipped.
//
//	-all     builds and runs every release, and reads no recording
//	-record  writes the recordings that are missing
//
// To add a release, append it to releases, to exported and to the parts of observe, test what is new
// in it, and run with -record. Also list it in job/testdata/released.txt, in docs/reference/releases.md
// and in the Makefile's target compose-upgrade. After you change what a test asks of the releases,
// delete that test's archives, and run with -record.
//
// The private keys in the recordings belong to test clusters, and protect nothing.
package released
