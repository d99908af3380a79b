package coordinator

import (
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"convoy/api"
)

// previousGRPCMinorVersion is the x in version 1.x of grpc-go that release 8 requires. That release
// does not put its number into the user agent, but all older ones have an older grpc-go.
const previousGRPCMinorVersion = 86

// checkCallerRelease rejects a call from a program that is older than the previous release. It lets
// Held pass, because its response tells an old worker why it gets no job. It lets health
// checks pass, because other tools make them too.
func checkCallerRelease(info *tap.Info) error {
	var minor int
	_, err := fmt.Sscanf(strings.Join(info.Header.Get("user-agent"), " "), "grpc-go/1.%d", &minor)
	isTooOld := err == nil && minor < previousGRPCMinorVersion
	isHealthCheck := info.FullMethodName == grpc_health_v1.Health_Check_FullMethodName
	if !isTooOld || isHealthCheck || info.FullMethodName == api.Replicas_Held_FullMethodName {
		return nil
	}
	return status.Error(codes.FailedPrecondition, "this program's release is too old to work with the cluster: install the cluster's release")
}
