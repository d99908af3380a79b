// Package migrate turns what earlier releases have stored into the current formats. The code that opens a file
// calls its migration first, so that all other code knows only the current format. A migration works in memory,
// and never writes to the stored file.
//
// # Migrations
//
//	migration         releases  what they stored
//	IsRecord          1 to 3    a run's job.yaml without the key record
//	ImpliedKeys       all       a run's job.yaml or a cluster's job file without the keys of settings that are off
//	DataRules         1 to 8    a run's job.yaml without the key data.rules
//	Export            2         an exported model with an incomplete model card
//	Ending            1 and 2   a job's last event as a sentence only
//	Result            1 to 8    a run's result.json with old field names, or without its data set's sizes or its cautions' origins
//	CorrectInFirst    1 to 7    an evaluation of two classes without the number of right answers in each
//
// The releases are numbered as in test/released.
//
// # Old data that other packages read
//
// This package is in the lowest layer, because job and infer need it. So it works on JSON and plain values, and
// cannot open a data set or a ledger. These readers of old data need more:
//
//   - api.JobRecord.StateDigest drops the digest of zeros that a paused or cancelled job may have recorded.
//   - ps/control replays the Raft logs of all versions.
//   - Under job.FirstDataRules, the readers and splitters of internal/data give a recorded job its earlier examples:
//     see each use of DataRules.First, and the files on the first rules in the packages core, split and similar.
//   - The Python package's _torch/folder.py opens templates of modules that lack the modes of their layers.
//   - internal/data/rules/replay.go finds the labels of a recorded job that does not name their source. Current
//     records rely on it too.
//   - internal/runs/backfill.go computes figures that a job's status lacks from its ledger and its data set.
//   - card.Card.WithoutStrayFigure keeps a model of a user's own shapes from redrawing them like digits.
//   - internal/evaluate/scoring/card.go derives the model card of a checkpoint of releases 1 and 2 from its data set.
//
// A field that an old file merely lacks needs no migration if its zero value means "not recorded". That holds for
// the manifests, imported sets, backups and keys of all releases.
//
// # Adding a migration
//
//  1. Write a function that returns the current form of the stored bytes or values. It must return current data
//     unchanged, and leave damaged data to the reader, which reports it.
//  2. Call it where that data is opened, and add it to the table above.
//  3. Test it here with what the old release wrote. The TestStored tests in test/released open the recorded data of
//     every release.
package migrate
