CREATE TABLE public.postal_area (zip int, city text, CHECK (city !~ '^(?=\d)'));
CREATE STATISTICS public.postal_pairs (ndistinct) ON zip, city FROM public.postal_area;
CREATE STATISTICS public.postal_names ON lower(city) FROM public.postal_area;
ALTER STATISTICS public.postal_pairs SET STATISTICS 30;
COMMENT ON STATISTICS public.postal_pairs IS 'a zip code has one city';
