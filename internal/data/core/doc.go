// Package core has the part of package data that knows no file format and no S3: manifests, sets, stores,
// blobs, the order of examples and their preparation. The cluster imports it, and so links no reader.
//
// It is not a public package, and can change at any time. Other programs import package data, which has
// aliases of its types. So the exported fields and methods of these types must keep working. What only
// package data needs is therefore a function, and not a method.
//
// # From examples to a network's input
//
//   - sharder.go holds examples out, with the groups of grouped.go and the copies of copies.go.
//     validation.go divides a stored set again. folds.go assigns the folds of a
//     cross-validation, which the manifest records. train_all.go is for a set that holds nothing out.
//   - build.go cuts each split into shards of about 4 MB.
//   - import.go writes the manifest and the shards, and warnings.go keeps the warnings about the
//     set's files with them. Large image files go into packs instead (packs.go).
//   - notices.go keeps what the user is told about a set.
//   - account.go says what became of each image that was found, and image_list.go lists them.
//   - uncorrected.go divides a set as it is without its corrections, and corrected.go applies those.
//     amended.go applies later ones to a run's own set.
//   - order.go says which examples a step has. If the set does not fit into memory, lazy.go loads
//     shards as they are needed.
//   - prepare.go decodes, augments, resizes and normalises an example. With input.fit, it first
//     resizes the photo or a random crop of it.
//
// # Held-out photos
//
// A held-out photo is stored twice: reduced like a training photo, and fitted from its original
// pixels (fitted.go). Evaluations read the second form, so a model needs no step that other
// programs cannot repeat. Duplicates, splits and pictures use the first, so the training examples
// do not depend on the fit.
//
// # Stored draws
//
// A script's random code can give each training example several versions, each with its own label. These
// draws are stored, and epoch e trains on draw e mod Manifest.Draws (draws.go). Draw 0 is the training split,
// so all code that counts, divides, compares or shows examples sees each once. The further draws are one more
// split of the shards, so all code that stores, sends or repairs shards serves them too. Only training reads
// them, through [TrainingIn]. An example that is held out loses its further draws, so the splits of such a
// set cannot be chosen again.
//
// # Unlabelled images
//
// A student's unlabelled images are the last training examples of its set, and [Labelled] is the
// set without them. unlabelled_copies.go chooses the images to keep out, with the groups of
// unlabelled_groups.go. Out-of-distribution images are known only after the teacher's pass, when
// the steps are already counted. So other examples replace them in the order (order_skip.go).
package core
