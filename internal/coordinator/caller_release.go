package coordinator

import (
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"convoy/api"
)

// oldReleasesUserAgent is the user agent of releases 1 to 7, which do not put their number into it. All were built
// with this version of grpc-go, and release 8 with a later one.
const oldReleasesUserAgent = "grpc-go/1.85.0"

// checkCallerRelease rejects a call from a program that is older than the previous release. It lets
// Held pass, because its response tells an old worker why it gets no job. It lets health
// checks pass, because other tools make them too.
func checkCallerRelease(info *tap.Info) error {
	isTooOld := slices.Contains(info.Header.Get("user-agent"), oldReleasesUserAgent)
	isHealthCheck := info.FullMethodName == grpc_health_v1.Health_Check_FullMethodName
	if !isTooOld || isHealthCheck || info.FullMethodName == api.Replicas_Held_FullMethodName {
		return nil
	}
	return status.Error(codes.FailedPrecondition, "this program's release is too old to work with the cluster: install the cluster's release; a program of your own needs its own user agent, from grpc.WithUserAgent")
}
