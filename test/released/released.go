// Package released tests this checkout against the releases: all that they stored opens, each stored
// job.yaml gives its digest, and a cluster of the previous release upgrades under a running job. The
// tests need the build tag released: make released.
//
// What a release stores never changes. So its files and results are recorded in testdata/recorded,
// with an archive for each release and test. Only the test of the upgrade builds a release, the
// previous one, and keeps its programs in the user's cache folder. The tests whose files are too large
// to commit need the programs of each release, and are skipped without -all.
//
//	-all     builds and runs every release, and reads no recording
//	-record  writes the recordings that are missing
//
// To add a release, append it to releases, test the new kinds of files that it stores, and run with
// -record. Also list it in job/testdata/released.txt. After you change what a test asks of the
// releases, delete that test's archives, and run with -record.
//
// The private keys in the recordings belong to test clusters, and protect nothing.
package released
