// Package client submits jobs to a cluster and follows them. It wraps the gRPC services
// with Go types, typed errors and retries.
//
// The address of one coordinator is enough, since coordinators forward calls to their
// leader. If there are several addresses, the client tries them in turn. It also learns the
// addresses of coordinators that are added later. All calls can safely be repeated: a
// request ID names a job, and a shard is named by its content. So a call retries during an
// election or a restart. After a time limit it returns an error that names the addresses and
// says what to do. Calls that wait for a job outlast a reboot: see Options.Timeout. A
// submission lasts as long as the leader works on it.
//
// # Address and key
//
// Dial("", Options{}) reaches the same cluster, with the same key, as the command line without --addr and --tls.
// The variables CONVOY_ADDR and CONVOY_TLS come first, and then the login that `coordinator login` has stored.
// Without either, on loopback, the client uses the keys that its account shares with its own
// coordinators. It sends nothing to a server of another account that lacks those keys.
//
// # Data sets
//
// A submission first offers the location of an imported set, which the cluster reads in place if
// its --data-place allows that. Otherwise the client uploads the shards that the cluster lacks,
// without the images that other sets there already have. Cautions about the set's files, the weights and
// the settings travel with the job, and its result repeats them.
package client
