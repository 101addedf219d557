#include "common/os/delay_point.h"

void (*delay_point_hook)(enum delay_point point);
