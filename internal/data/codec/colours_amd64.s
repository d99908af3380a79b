//go:build !purego

#include "textflag.h"

#define ALL(value, x, y) \
	MOVL         $value, AX; \
	VMOVD        AX, x;      \
	VPBROADCASTD x, y

// STORE adds the luma to Y3, and stores the nearest bytes.
#define STORE(row) \
	VPADDD       Y0, Y3, Y3;  \
	VPSRAD       $16, Y3, Y3; \
	VEXTRACTI128 $1, Y3, X4;  \
	VPACKSSDW    X4, X3, X3;  \
	VPACKUSWB    X3, X3, X3;  \
	VMOVQ        X3, (row)(AX*1)

// func toRGBAVX2(red, green, blue, luma, cb, cr *byte, n int)
TEXT ·toRGBAVX2(SB), NOSPLIT, $0-56
	MOVQ red+0(FP), R8
	MOVQ green+8(FP), R9
	MOVQ blue+16(FP), R10
	MOVQ luma+24(FP), SI
	MOVQ cb+32(FP), BX
	MOVQ cr+40(FP), DX
	MOVQ n+48(FP), CX
	ALL(128, X8, Y8)
	ALL(32768, X9, Y9)
	ALL(91881, X10, Y10)
	ALL(-22554, X11, Y11)
	ALL(-46802, X12, Y12)
	ALL(116130, X13, Y13)
	XORQ AX, AX

eight:
	VPMOVZXBD (SI)(AX*1), Y0
	VPMOVZXBD (BX)(AX*1), Y1
	VPMOVZXBD (DX)(AX*1), Y2
	VPSLLD    $16, Y0, Y0
	VPADDD    Y9, Y0, Y0
	VPSUBD    Y8, Y1, Y1
	VPSUBD    Y8, Y2, Y2
	VPMULLD   Y10, Y2, Y3
	STORE(R8)
	VPMULLD   Y11, Y1, Y3
	VPMULLD   Y12, Y2, Y4
	VPADDD    Y4, Y3, Y3
	STORE(R9)
	VPMULLD   Y13, Y1, Y3
	STORE(R10)
	ADDQ      $8, AX
	CMPQ      AX, CX
	JLT       eight
	VZEROUPPER
	RET
