#include "bench/zipf.h"

#include <math.h>

static const double exponent = 0.99;

static double density(double x) {
    return pow(x, -exponent);
}

static double integral(double x) {
    return pow(x, 1 - exponent) / (1 - exponent);
}

static double inverse(double area) {
    return pow(area * (1 - exponent), 1 / (1 - exponent));
}

void zipf_init(struct zipf *zipf, uint32_t count) {
    zipf->count = count;
    zipf->first = integral(1.5) - density(1);
    zipf->last = integral(count + 0.5);
    zipf->accepted = 2 - inverse(integral(2.5) - density(2));
}

uint32_t zipf_choose(const struct zipf *zipf, uint64_t (*random)(void *data), void *data) {
    for (;;) {
        double part = (double)(random(data) >> 11) / (double)(UINT64_C(1) << 53);
        double area = zipf->last + part * (zipf->first - zipf->last);
        double x = inverse(area), rank = floor(x + 0.5);

        if (rank < 1)
            rank = 1;
        if (rank > zipf->count)
            rank = zipf->count;
        if (rank - x <= zipf->accepted || area >= integral(rank + 0.5) - density(rank))
            return (uint32_t)rank;
    }
}
