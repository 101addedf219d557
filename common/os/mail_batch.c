#include "common/os/mail_batch.h"

#include "common/bug.h"

#include <stddef.h>

static _Thread_local struct mail_batch *batch_of_thread;

void mail_batch_begin(struct mail_batch *batch)
{
    BUG_ON(batch_of_thread != NULL);
    batch->count = 0;
    batch_of_thread = batch;
}

void mail_batch_post(struct mailbox *box, struct mail *mail)
{
    struct mail_batch *batch = batch_of_thread;

    for (unsigned i = 0; batch != NULL && i < batch->count; i++) {
        if (batch->chains[i].box == box) {
            mail->next = batch->chains[i].newest;
            batch->chains[i].newest = mail;
            return;
        }
    }
    if (batch == NULL || batch->count == MAIL_BATCH_BOXES)
        mailbox_post(box, mail);
    else
        batch->chains[batch->count++] = (struct mail_chain){.box = box, .newest = mail, .oldest = mail};
}

void mail_batch_end(struct mail_batch *batch)
{
    batch_of_thread = NULL;
    for (unsigned i = 0; i < batch->count; i++)
        mailbox_post_chain(batch->chains[i]);
}
