package api

// Processes of this release work with those of the previous one, so that a cluster can upgrade under
// a running job. Anything older is refused.
const (
	// Release is the number of this release. Workers send it in Hello, and gRPC clients in their user agent.
	Release = 9
	// MinLogVersion is the newest version of the Raft log that the previous release knows.
	MinLogVersion = 10
)

// ReleaseTooOld describes a coordinator that is older than the previous release, and says what to do.
const ReleaseTooOld = "has a release that is too old to work with this one: stop the whole cluster, and start it with the new programs on the same data"

// IsTooOld reports whether the response comes from a coordinator that is older than the previous
// release. It is false for nil, which stands for no response.
func (r *HeldResponse) IsTooOld() bool { return r != nil && r.LogVersion < MinLogVersion }
