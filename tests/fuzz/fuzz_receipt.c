/* The input is the text of a receipt, and also the fields of one. A receipt has exactly one text, and no text
 * with one changed character is a receipt. */
#include "broker/services/queue/receipt.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

static bool check_text(struct str text, struct receipt *ret)
{
    char again[RECEIPT_TEXT_LENGTH];

    if (!receipt_parse(text, ret))
        return false;
    receipt_format(ret, again);
    BUG_ON(!str_equal(text, str_of_bytes(again, sizeof again)));
    return true;
}

static void check_fields(const struct receipt *receipt, uint8_t place, uint8_t change)
{
    char text[RECEIPT_TEXT_LENGTH];
    struct receipt parsed;
    bool is_valid;

    receipt_format(receipt, text);
    is_valid = check_text(str_of_bytes(text, sizeof text), &parsed);
    BUG_ON(is_valid != (receipt->partition >= 0 && receipt->offset >= 0));
    BUG_ON(is_valid &&
           (!uuid_equal(&parsed.topic_id, &receipt->topic_id) || parsed.partition != receipt->partition ||
            parsed.offset != receipt->offset || parsed.secret != receipt->secret));
    text[place % sizeof text] ^= (char)change;
    BUG_ON(change != 0 && check_text(str_of_bytes(text, sizeof text), &parsed));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct receipt receipt;

    check_text(str_of_bytes(data, size), &receipt);
    if (size >= 2 + sizeof receipt) {
        memcpy(&receipt, data + 2, sizeof receipt);
        check_fields(&receipt, data[0], data[1]);
    }
    return 0;
}
