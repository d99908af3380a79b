package api

import "google.golang.org/grpc/status"

// Attach adds the cause to the gRPC error of a call, as a detail.
func (c Cause) Attach(err error) error {
	detailed, failed := status.Convert(err).WithDetails(&Ending{Cause: c})
	if c == Cause_CAUSE_UNSPECIFIED || failed != nil {
		return err
	}
	return detailed.Err()
}

// CauseOf returns the cause that is attached to a gRPC error.
func CauseOf(err error) Cause {
	for _, detail := range status.Convert(err).Details() {
		if e, ok := detail.(*Ending); ok {
			return e.Cause
		}
	}
	return Cause_CAUSE_UNSPECIFIED
}
