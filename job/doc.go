// Package job defines a training job: the job file that people write, the
// recipe that determines the model's bits, and the sequence of steps that
// follows from a recipe.
//
// The package promises three things. Equal job files give equal recipes. A
// recipe's hash covers everything that the model depends on, and nothing else.
// Every epoch uses each example exactly once, unless the job drops its last
// batch or samples classes evenly. The package does no I/O. It takes the
// defaults of named models from package zoo, but it builds no network and
// accepts any name of a model or data set. The packages that check those names
// report a wrong one with File.At, which gives the line and column.
//
// The file is strict YAML. One table (keys.go) declares each key: its range,
// meaning, flag and log version, and how it enters the recipe and job.yaml. One
// pure function, [Resolve], decides the keys that a file leaves out. The idea of
// separating the arithmetic from the rest of a job comes from reproducible
// builds (reproducible-builds.org): name a result by its inputs.
//
// # The job file of a run
//
// A run's job.yaml gets no new defaults ([File.Recorded]): if it lacks a key, the run did not use
// that feature. The key record marks such a file, but only on disk, because released coordinators
// reject unknown keys. The file's digest of the pretrained weights overrides the rules that choose
// among the networks in a weights file.
//
// # Defaults
//
// [Resolve] applies one ordered list of named rules to the typed job and to the [Facts] that its caller
// has gathered about weights, images and the network. Start reading at the list.
//
//	rules.go           the list, with the name and the reason of each rule, and the files that have their code
//	resolve.go         applies the list, keeps the order of precedence, and writes the trace
//	facts.go           the facts
//	explain.go         the notes on keys that change other defaults, from resolving the job again without them
//	explain_effort.go  the note on an effort that changes nothing
//
// # Implementation notes
//
// A job that continues another one names that job's last state in its recipe
// (start.go). [Values] carries the intensity window and the bands through manifest, recipe and
// card.
package job
