/* Reads the binary numbers that frameworks put into headers. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_DECODE_HEADER_VALUE_H
#define PENSTOCK_PROTOCOL_DECODE_HEADER_VALUE_H

#include "protocol/decode/decoder.h"

#define HEADER_NUMBER_BYTES 24u

/* The result's `json` lies in `text`, and is null unless the value is binary and has 4 or 8 bytes. It is a
 * guess unless the header's name is known. */
struct decoded decode_header(const struct record_header *header, char text[HEADER_NUMBER_BYTES]);

#endif
