//go:build !purego

#include "textflag.h"

#define LOAD16 \
	MOVOU (SI), X0;   \
	MOVOU 16(SI), X1; \
	MOVOU 32(SI), X2; \
	MOVOU 48(SI), X3; \
	ADDQ  $64, SI

// func orBlocks(v []float32) (all uint64, done int)
TEXT ·orBlocks(SB), NOSPLIT, $0-40
	MOVQ v_base+0(FP), SI
	MOVQ v_len+8(FP), CX
	PXOR X4, X4
	ANDQ $-16, CX
	MOVQ CX, done+32(FP)
	JZ   end

loop:
	LOAD16
	POR  X1, X0
	POR  X3, X2
	POR  X2, X0
	POR  X0, X4
	SUBQ $16, CX
	JNZ  loop

end:
	PSHUFD $0x4e, X4, X0
	POR    X0, X4
	MOVQ   X4, all+24(FP)
	RET

// func packBlocks(b []byte, v []float32) (done int)
TEXT ·packBlocks(SB), NOSPLIT, $0-56
	MOVQ b_base+0(FP), DI
	MOVQ v_base+24(FP), SI
	MOVQ v_len+32(FP), CX
	ANDQ $-16, CX
	MOVQ CX, done+48(FP)
	JZ   end

loop:
	// The shifts extend the sign, so the packing never saturates.
	LOAD16
	PSRAL    $16, X0
	PSRAL    $16, X1
	PSRAL    $16, X2
	PSRAL    $16, X3
	PACKSSLW X1, X0
	PACKSSLW X3, X2
	MOVOU    X0, (DI)
	MOVOU    X2, 16(DI)
	ADDQ     $32, DI
	SUBQ     $16, CX
	JNZ      loop

end:
	RET

#define UNPACK8(from, low, high) \
	MOVOU     from(SI), X0; \
	PXOR      X1, X1;       \
	PXOR      X2, X2;       \
	PUNPCKLWL X0, X1;       \
	PUNPCKHWL X0, X2;       \
	MOVOU     X1, low(DI);  \
	MOVOU     X2, high(DI)

// func unpackBlocks(v []float32, b []byte) (done int)
TEXT ·unpackBlocks(SB), NOSPLIT, $0-56
	MOVQ v_base+0(FP), DI
	MOVQ v_len+8(FP), CX
	MOVQ b_base+24(FP), SI
	ANDQ $-16, CX
	MOVQ CX, done+48(FP)
	JZ   end

loop:
	UNPACK8(0, 0, 16)
	UNPACK8(16, 32, 48)
	ADDQ $32, SI
	ADDQ $64, DI
	SUBQ $16, CX
	JNZ  loop

end:
	RET
