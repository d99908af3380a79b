package client

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// explainText replaces gRPC's internal error for a request that cannot be encoded. In proto3 only
// a string that is not UTF-8 causes that.
func explainText(request any, err error) error {
	if m, ok := request.(proto.Message); ok && status.Code(err) == codes.Internal {
		if _, failed := proto.Marshal(m); failed != nil {
			return status.Error(codes.InvalidArgument, "a name is not UTF-8, and a cluster has no such names: check it, and the terminal's encoding")
		}
	}
	return err
}

func explainCalls(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	return explainText(request, invoke(ctx, method, request, reply, conn, options...))
}

func explainStreams(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := open(ctx, desc, conn, method, options...)
	if err != nil {
		return nil, err
	}
	return explained{s}, nil
}

type explained struct{ grpc.ClientStream }

func (s explained) SendMsg(request any) error {
	return explainText(request, s.ClientStream.SendMsg(request))
}
